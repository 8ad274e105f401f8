import { testTickets } from './scenario.ts'

testTickets({ withFaults: true })
