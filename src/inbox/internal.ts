// Exports for other modules of fenbu. Not part of the public API.

export { BARRIER_TABLE, Barrier } from './barrier.ts'
export { subscriptionOf } from './delivery.ts'
export { definitionOf, ExpiringTable, type TableColumns } from './expiring-table.ts'
export { limitsOf, oncePerDatabase, retryKeyOf } from './guard.ts'
export { isGuarded, markGuarded, withdraw } from './guarded-starts.ts'
export { openNamedInbox } from './inbox.ts'
export { REQUEST_TABLE } from './keyed-requests.ts'
export { checkKey, decodeResult, digestOfRequest, encodeResult } from './stored-results.ts'
export { INBOX_TABLES } from './tables.ts'
