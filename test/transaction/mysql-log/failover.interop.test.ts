import { describe } from 'vitest'
import { itSurvivesFailovers } from './failover.ts'

describe('the log on a replicated MariaDB', () => itSurvivesFailovers('MariaDB'))
