import { testTickets } from './scenario.ts'

testTickets({ withFaults: false })
