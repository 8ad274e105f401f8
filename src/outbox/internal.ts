// Exports for other modules of fenbu. Not part of the public API.

export { parseDestination, type RoutedTopic, routeTopics } from './destinations/destination.ts'
export { asTopic, resolveTopics } from './destinations/queue-topic.ts'
export { outboxMetrics, problemMetric } from './metrics.ts'
export { openNamedOutbox } from './outbox.ts'
export { RELAY_OPTIONS, resolveRelayOptions } from './relay/relay-options.ts'
export { TableRelay } from './relay/table-relay.ts'
export { OUTBOX_TABLES, outboxPrivileges, outboxTables } from './store/tables.ts'
export { type WaitingEvent, WaitingEvents } from './store/waiting-events.ts'
export { checkEvent, checkTopicNames, resolveMaxEventBytes } from './writing/event-check.ts'
export { insertsOf } from './writing/event-inserts.ts'
export { jsonOf } from './writing/json.ts'
export { withStoreAdvice } from './writing/store-advice.ts'
