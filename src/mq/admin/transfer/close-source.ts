// The last step of reading a queue, also after a failure or an interruption: the originals of the confirmed copies are
// acknowledged, and all other messages return to the queue in their order.
import { restoreOrder } from '../returned.ts'
import type { TransferContext } from './context.ts'
import { type SourceQueue, WINDOW } from './source-queue.ts'

/** Closes a queue that is not a partition. */
export async function closeQueue(source: SourceQueue, context: TransferContext): Promise<void> {
  const { waiter, copies, requeues } = context
  const { reader } = source

  // Stop the deliveries first, because each acknowledgement would give the consumer new credit.
  await cancelWhenFull(source)
  await waiter.allConfirmed(copies)
  for (const message of source.takeUncopied()) await source.keep(message)
  await source.keepInbox()

  // A further consumer is needed to read on, or to flush the acknowledgements, which cancelling it does. Its own deliveries
  // have to be kept in turn, so this repeats until neither is needed.
  while (reader.isOpen) {
    const readsOn = !reader.isConsuming && source.unread > 0 && mustReadOnForOrder(source)
    if (!readsOn) {
      await waiter.allConfirmed(requeues)
      if (!reader.mayLoseAcks) break
    }

    if (!reader.isConsuming) await reader.consume(readsOn ? WINDOW : 1)
    await cancelWhenFull(source)
    if (reader.isConsuming && reader.mayLoseAcks) await reader.flush()
    await source.keepInbox()
  }

  await waiter.allConfirmed(requeues)
  await reader.close()
}

/** Closes a partition. It keeps its consumer until the channel closes, so that no other one starts behind the held messages. */
export async function closePartition(source: SourceQueue, context: TransferContext): Promise<void> {
  const { plan, waiter, copies } = context
  const { reader } = source

  await waiter.allConfirmed(copies)
  let first = source.takeUncopied().at(0)
  if (reader.mayLoseAcks) await reader.flush()

  // RabbitMQ puts the messages that return now behind those that an earlier consumer has returned. If some of those are
  // still unread, the oldest message of this reader has to be brought back to the head after the close.
  const mayReorder = (): boolean => reader.isAmongReturned && source.unread > 0 && reader.isOpen
  if (first === undefined && mayReorder() && (await source.waitForDelivery(0))) first = reader.inbox[0]
  const displaced = mayReorder() ? first : undefined

  await reader.close()
  if (displaced === undefined) return

  await restoreOrder({
    client: plan.source,
    queue: source.name,
    window: source.window,
    first: displaced,
    timeoutMs: plan.timeoutMs,
  })
}

/** True if closing the channel now could change the order of a key, unless the unread messages are read and kept too. */
function mustReadOnForOrder(source: SourceQueue): boolean {
  const { reader } = source

  // RabbitMQ would put the held messages behind the unread ones that an earlier consumer has returned.
  if (reader.hasKeys && reader.isAmongReturned) return true

  // The unread messages of a requeued key have to follow it to the tail.
  return source.hasRequeuedKeys
}

/**
 * Waits until the consumer has used its credit, and cancels it; `QueueReader` says why it cannot be cancelled sooner. If the
 * queue has too few messages for that, or has never delivered one, the consumer stays until the channel closes.
 */
async function cancelWhenFull(source: SourceQueue): Promise<void> {
  const { reader, unread } = source

  try {
    while (reader.isConsuming && reader.hasReceived && !reader.isFull && !reader.failure) {
      const known = reader.inbox.length
      if (known >= unread && (await source.isEmpty())) break
      if (!(await source.waitForDelivery(known))) break
    }
  } catch (error) {
    // The failure is reported after the close, because the originals of confirmed copies still have to be acknowledged.
    reader.failure ??= error
  }

  if (reader.isFull) await reader.cancel()
}
