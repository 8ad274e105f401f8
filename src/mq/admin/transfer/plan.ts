import type { MessageProperties } from '../../../protocols/amqp/index.ts'
import type { ChannelClient } from '../channel-client.ts'
import type { FoundQueue } from '../find.ts'
import type { Delivered } from '../reader.ts'

/** The default of `timeoutMs`. */
export const TRANSFER_TIMEOUT_MS = 30_000

/** The source, the target and the limits of a transfer. */
export interface TransferPlan {
  readonly source: ChannelClient
  /** Another client, also for the same broker: a blocked publisher must not hold up the acknowledgements. */
  readonly target: ChannelClient
  readonly from: FoundQueue
  /** Undefined selects all messages. If it fails, the transfer ends with that error. */
  readonly filter: ((message: Delivered) => boolean | Promise<boolean>) | undefined
  /** The queue and the properties of a message's copy. Rejects with `MQ_MESSAGE_REFUSED` if it can have none. */
  readonly copyOf: (
    message: Delivered,
  ) => Promise<{ readonly queue: string; readonly properties: MessageProperties }>
  /** True to delete the selected messages instead of copying them. */
  readonly deletes?: boolean
  /** Most messages to transfer, in all and per second; both may be infinite. */
  readonly limit: number
  readonly rate: number
  /**
   * The window for a partition, whatever the limit and the rate. After a kill, RabbitMQ keeps the order of returned messages
   * only if they all fit into the window, and later into that of the next consumer.
   */
  readonly partitionPrefetch: number
  readonly isDryRun: boolean
  /** Longest time without a confirm or a delivery, in ms. */
  readonly timeoutMs: number
  readonly onProgress: (read: number, total: number) => void
}

/** The part of a plan that says where messages come from and go to. */
export type TransferRoute = Pick<TransferPlan, 'source' | 'target' | 'from' | 'copyOf'>
