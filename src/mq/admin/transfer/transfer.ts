import { FenbuError, isFenbuError } from '../../../platform/base/index.ts'
import { mqError } from '../../../protocols/amqp/index.ts'
import { Copies } from '../copies.ts'
import { measureQueue } from '../find.ts'
import type { Delivered } from '../reader.ts'
import { closePartition, closeQueue } from './close-source.ts'
import type { TransferContext, TransferCounts } from './context.ts'
import { Copier } from './copier.ts'
import type { TransferPlan } from './plan.ts'
import { SourceQueue, WINDOW } from './source-queue.ts'
import { Waiter } from './waiter.ts'

/**
 * Moves the messages that are in a queue at the start to other queues, for `fenbu mq move` and for the replay of dead letters.
 * An original is acknowledged after the confirm of its copy, so a kill loses nothing. AMQP cannot skip a message, so those
 * that stay are held unacknowledged until the end.
 *
 * An ordered queue consists of several queues of the broker, which are read one after another. Each goes through three steps:
 *
 * 1. `SourceQueue.open` opens a channel for it.
 * 2. `readMessages` has each message copied by the `Copier`, or kept in the queue.
 * 3. `closeQueue` or `closePartition` waits for the confirms, and returns the held messages in their order.
 */
export class Transfer {
  readonly #plan: TransferPlan
  readonly #waiter: Waiter
  readonly #counts: TransferCounts = { total: 0, selected: 0, transferred: 0, skipped: 0, requeued: 0 }

  constructor(plan: TransferPlan) {
    this.#plan = plan
    this.#waiter = new Waiter(plan.timeoutMs)
  }

  /** Messages that have been transferred, or in a dry run would be. */
  get transferred(): number {
    return this.#counts.transferred
  }

  /** Messages that the filter did not select, or that cannot be copied. */
  get skipped(): number {
    return this.#counts.skipped
  }

  /** Messages that stayed, but were moved to the tail of their queue to reset their delivery count. */
  get requeued(): number {
    return this.#counts.requeued
  }

  /** Rejects with `MQ_…`; the counters then say how far it got. */
  async run(): Promise<void> {
    const plan = this.#plan
    const counts = this.#counts
    const waiter = this.#waiter
    const { source, target, from, filter, limit, isDryRun } = plan

    const { ready, consumers } = await measureQueue(source, from)
    counts.total = filter ? ready : Math.min(ready, limit)

    // Without a filter, a dry run knows its result without reading a message.
    if (isDryRun && !filter) {
      counts.transferred = counts.total
      return
    }

    if (from.isOrdered && consumers > 0)
      throw mqError(
        'MQ_RESOURCE_LOCKED',
        `queue ${JSON.stringify(from.name)} is ordered and has consumers; pause or stop them first`,
      )

    const copies = await Copies.open(target, waiter.notify)
    const requeues = await Copies.open(source, waiter.notify)
    const context: TransferContext = { plan, counts, waiter, copies, requeues }
    const copier = new Copier(context)

    // The queue under an ordered queue's own name can hold messages too. All queues are measured before the first is read,
    // so that messages which arrive in a later partition during the transfer stay there.
    const names = [...new Set([...from.queues, from.name])]
    const queues = await Promise.all(
      names.map(async (name) => ({ name, ready: (await measureQueue(source, name)).ready })),
    )

    for (const queue of queues) {
      if (queue.ready === 0 || counts.selected >= limit) continue
      await transferQueue(await SourceQueue.open(context, queue.name, queue.ready), copier, context)
    }

    await Promise.all([copies.close(), requeues.close()])
    if (copier.firstRefusal) throw copier.firstRefusal
  }

  /** Adds the number of messages that were transferred before an error of `run`. */
  withProgress(error: unknown, verb: string): unknown {
    const { transferred } = this.#counts
    if (this.#plan.isDryRun || transferred === 0 || !isFenbuError(error)) return error

    const text = `${error.message}; ${transferred} message(s) were ${verb} before`
    return new FenbuError(error.code, 'unknown', text, { cause: error })
  }

  /** Makes `run` wait for the pending confirms, return the held messages in order, and reject with `reason`. */
  interrupt(reason: FenbuError): void {
    this.#waiter.interrupt(reason)
  }
}

async function transferQueue(source: SourceQueue, copier: Copier, context: TransferContext): Promise<void> {
  const close = source.isPartition ? closePartition : closeQueue

  await source.reader.consume(source.window)
  try {
    await readMessages(source, copier, context)
  } finally {
    await close(source, context)
  }

  // Closing records its failures instead of throwing them.
  source.throwIfStopped()
}

/**
 * Reads the messages that were ready at the start, up to the plan's limit. Later arrivals are left alone, or a replay would go
 * on for as long as its messages fail again.
 */
async function readMessages(source: SourceQueue, copier: Copier, context: TransferContext): Promise<void> {
  const { counts } = context
  const { filter, limit, isDryRun, deletes, onProgress } = context.plan
  const { reader } = source

  while (source.unread > 0 && counts.selected < limit) {
    if (!(await source.waitForDelivery(0, source.throwIfStopped))) return
    const message = source.take()

    const isSelected =
      !copier.isBehindRefused(message) && (!filter || (await passes(filter, source, message)))
    if (!isSelected) {
      counts.skipped++
      await source.keep(message)
    } else if (isDryRun) {
      counts.selected++
      counts.transferred++
      await source.keep(message)
    } else if (deletes) {
      counts.selected++
      counts.transferred++
      reader.ack(message)
    } else {
      counts.selected++
      await copier.copy(source, message)
    }
    onProgress(counts.selected + counts.skipped, counts.total)

    // Held messages never give their credit back, so their consumer is replaced by one with new credit. That one gets the
    // largest window, because RabbitMQ before 4.2 returns the messages of at most 32 consumers in order.
    if (reader.isMostlyHeld && reader.isFull && counts.selected < limit) {
      await reader.cancel()
      await reader.consume(WINDOW)
    }
  }
}

async function passes(
  filter: NonNullable<TransferPlan['filter']>,
  source: SourceQueue,
  message: Delivered,
): Promise<boolean> {
  try {
    return await filter(message)
  } catch (error) {
    // Otherwise the close of the channel would return it, whatever its delivery count.
    await source.keep(message)
    throw error
  }
}
