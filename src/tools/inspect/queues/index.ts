export { readDeadLetters, replayDeadLetters } from './dead-letters.ts'
export {
  countDelayed,
  exists,
  type FoundQueue,
  findQueue,
  isPartition,
  isSameBroker,
  keyOf,
  measureQueue,
  orderedQueueOf,
  partitionsOf,
} from './find.ts'
export { getMessages, type Read } from './get.ts'
export { DEFAULT_URLS, fetchManagement, isPortClosed, type ManagementOptions } from './management.ts'
export { DEAD, deathOf, errorTextOf, filterOf, type MessageFilter } from './message-filter.ts'
export { type BrokerAlarm, listAlarms, listQueues, type QueueGroup } from './queue-list.ts'
export { QueueMonitor, type WatchedQueue } from './queue-monitor.ts'
export type { Delivered } from './reader.ts'
export { copiedProperties, findDeadLetterQueue, queueFor, replayRoute } from './replay.ts'
export type { TransferPlan, TransferRoute } from './transfer/plan.ts'
export { Transfer } from './transfer/transfer.ts'
export { type Sample, trendOf } from './trend.ts'
