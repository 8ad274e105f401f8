export { Relay, type RelayHost, type Urgency } from './relay.ts'
