export {
  type AccountChange,
  ALL_PERMISSIONS,
  INITIAL_USER,
  type PasswordHash,
  type Permissions,
  type QueueType,
  type StoredUser,
  type TopicPermissions,
} from './accounts.ts'
export { activityAfter, type BrokerActivity } from './activity.ts'
export { Backlog, type BacklogImage } from './backlog/backlog.ts'
export type { PageImage } from './backlog/page.ts'
export { PAGE_BYTES_MAX, PageMemory } from './backlog/page-memory.ts'
export type { PageLocation, PageOwner, PageStore } from './backlog/page-store.ts'
export { Broker, type BrokerWorld } from './broker.ts'
export type { Channel } from './channel/channel.ts'
export { AmqpConnection } from './connection/amqp-connection.ts'
export type { ClientLink, Peer } from './connection/client-link.ts'
export { writeConnectionClose, writeConnectionStart } from './connection/control-frames.ts'
export { exchangeTypeOf } from './exchange-types/index.ts'
export { LeaderLease } from './leader-lease.ts'
export { settingOf } from './limit-settings.ts'
export { hostsOf, listQueue, listQueues, type QueueListing } from './listing.ts'
export type { EntryLog } from './log/journal.ts'
export { BrokerMachine } from './log/machine.ts'
export { type PageReference, PageReferences, withLocations } from './log/page-references.ts'
export { COUNTER_NAMES, deliveriesOf, MessageCounters, sumOfCounters } from './message-counters.ts'
export {
  BROKER_DEFAULTS,
  type BrokerOptions,
  type BrokerOptionsInput,
  resolveBrokerOptions,
} from './options.ts'
export { withDefaultQueueType } from './queue/default-queue-type.ts'
export { Queue } from './queue/queue.ts'
export { DURATION_MS_MAX, InvalidArgument, readQueueSettings } from './queue/queue-arguments.ts'
export type { QueueDeclaration } from './queue/queue-declaration.ts'
export type { Exchange, ExchangeDeclaration } from './topology/exchange.ts'
export {
  type AppliedPolicies,
  POLICY_TARGETS,
  Policies,
  type Policy,
  type PolicyDefinition,
  QUEUE_POLICY_KEYS,
} from './topology/policies.ts'
export type { Changed } from './topology/topology-changes.ts'
export { bindingWeight, kibibytesOf, VirtualHost } from './topology/virtual-host.ts'
export { compilePattern, User, type UserDefinition, type UserOverview } from './users.ts'
