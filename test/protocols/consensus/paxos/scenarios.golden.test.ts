import { join } from 'node:path'
import { describeScenarios } from '../../../by-hand/scenarios.ts'
import { CASTS } from './cast.ts'

describeScenarios('Paxos', join(import.meta.dirname, 'scenarios'), CASTS)
