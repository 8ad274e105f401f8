// Reads, moves and replays the messages of a queue on raw channels, for the command line, the console and `DeadLetterMethods`.
export { DEAD, deathOf, errorTextOf, textOf } from './deaths.ts'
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
export type { Delivered } from './reader.ts'
export { copiedProperties, findDeadLetterQueue, queueFor, replayRoute } from './replay.ts'
export { TRANSFER_TIMEOUT_MS, type TransferPlan, type TransferRoute } from './transfer/plan.ts'
export { Transfer } from './transfer/transfer.ts'
