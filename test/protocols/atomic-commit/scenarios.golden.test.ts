import { join } from 'node:path'
import { describeScenarios } from '../../by-hand/scenarios.ts'
import { CASTS } from './cast.ts'

describeScenarios('atomic commit', join(import.meta.dirname, 'scenarios'), CASTS)
