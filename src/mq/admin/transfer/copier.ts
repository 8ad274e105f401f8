import { type FenbuError, isFenbuError, sleep } from '../../../platform/base/index.ts'
import { nodeTimers } from '../../../platform/host/index.ts'
import type { MessageProperties } from '../../../protocols/amqp/index.ts'
import { BROKER_HEADERS, brokerDeathOf, HEADER } from '../../messages/message-headers.ts'
import { keyOf } from '../find.ts'
import type { Delivered } from '../reader.ts'
import type { TransferContext } from './context.ts'
import type { SourceQueue } from './source-queue.ts'

/** Longest delay that the rate limit makes up for, in ms. It covers a late timer, but allows no burst after a long stall. */
const CATCH_UP_MS = 200

/**
 * Copies the selected messages of a transfer to their target queues, at the plan's rate and in the order of each key.
 *
 * A key has one unconfirmed copy at a time, because a full target could refuse one copy and accept the next. For the same
 * reason, a message that cannot be copied keeps all the later messages of its key in the source queue.
 */
export class Copier {
  readonly #context: TransferContext
  /** Earliest time of the next copy under the rate limit. It is 0 before the first copy. */
  #nextCopyMs = 0
  /** Keys with an unconfirmed copy. */
  readonly #busyKeys = new Set<string>()
  /** Keys of the messages that could not be copied. */
  readonly #refusedKeys = new Set<string>()
  #firstRefusal: FenbuError | undefined

  constructor(context: TransferContext) {
    this.#context = context
  }

  /** The error of the first message that could not be copied. The transfer reports it after the other messages. */
  get firstRefusal(): FenbuError | undefined {
    return this.#firstRefusal
  }

  /** True if an earlier message with the same key could not be copied. */
  isBehindRefused(message: Delivered): boolean {
    const key = keyOf(message)
    return key !== undefined && this.#refusedKeys.has(key)
  }

  /** Publishes the copy of a selected message, and does not wait for its confirm. A message that can have no copy is skipped. */
  async copy(source: SourceQueue, message: Delivered): Promise<void> {
    const { counts } = this.#context
    source.uncopied.add(message)

    try {
      await this.#publish(source, message)
    } catch (error) {
      const isRefusal = isFenbuError(error, 'MQ_BODY_INVALID') || isFenbuError(error, 'MQ_MESSAGE_REFUSED')
      // A partition's consumer cannot read past the messages that it holds, so a partition cannot skip one.
      if (!isRefusal || source.isPartition) throw error
      source.throwIfStopped()

      this.#firstRefusal ??= error
      const key = keyOf(message)
      if (key !== undefined) this.#refusedKeys.add(key)

      source.uncopied.delete(message)
      counts.selected--
      counts.skipped++
      await source.keep(message)
    }
  }

  async #publish(source: SourceQueue, message: Delivered): Promise<void> {
    const { plan, counts, waiter, copies } = this.#context
    const { queue, properties } = await plan.copyOf(message)

    // Keep to the rate limit.
    const nowMs = performance.now()
    if (this.#nextCopyMs > nowMs) await sleep(nodeTimers, this.#nextCopyMs - nowMs)
    const scheduledMs = Math.max(this.#nextCopyMs || nowMs, nowMs - CATCH_UP_MS)
    this.#nextCopyMs = scheduledMs + 1_000 / plan.rate

    // Wait for the confirm of the key's previous copy.
    const key = keyOf(message)
    while (key !== undefined && this.#busyKeys.has(key)) {
      source.throwIfStopped()
      if (!(await waiter.nextEvent(plan.timeoutMs))) throw waiter.confirmTimedOut()
    }
    source.throwIfStopped()

    const onStored = (): void => {
      if (key !== undefined) this.#busyKeys.delete(key)
      // After `takeUncopied`, the original stays in its queue and must not be acknowledged.
      if (!source.uncopied.delete(message)) return
      counts.transferred++
      source.reader.ack(message)
    }

    // Properties that do not fit into a frame get a second try with fewer headers.
    let refusal = copies.tryPublish(queue, message.body, properties, onStored)
    if (refusal) refusal = copies.tryPublish(queue, message.body, compacted(properties, queue), onStored)
    if (refusal) throw refusal
    if (key !== undefined) this.#busyKeys.add(key)
  }
}

/** Drops the headers that a copy for `queue` can do without: the record of its delays, and a routing key that stays the same. */
function compacted(properties: MessageProperties, queue: string): MessageProperties {
  const isDead = brokerDeathOf(properties) !== undefined
  const kept = [...(properties.headers ?? [])].filter(([name, value]) =>
    name === HEADER.ROUTING_KEY ? value !== queue : isDead || !BROKER_HEADERS.test(name),
  )
  return { ...properties, headers: new Map(kept) }
}
