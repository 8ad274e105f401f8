import { describe } from 'vitest'
import { mysqlTimeouts, postgresTimeouts } from './timeout-contract.ts'

describe('PostgreSQL', () => postgresTimeouts((url) => url))
describe('MariaDB', () => mysqlTimeouts())
