import { EMPTY_TABLE, type FieldTable } from '../../../../protocols/amqp/index.ts'
import type { Backlog } from '../backlog/backlog.ts'
import type { Sharing } from '../backlog/sharing.ts'
import { setTime } from '../message.ts'
import { envelopeOf, expirationOf, headersOf, rewrittenMessage } from '../message-writer.ts'
import { Queue } from './queue.ts'
import type { QueueContext } from './queue-context.ts'

const DELAY = 'x-delay'
/** The longest delay, about 49 days, as in RabbitMQ's plugin. */
const DELAY_MS_MAX = 2 ** 32 - 1
/** Number of messages that are indexed, and that are released, in one tick. */
const WORK_PER_TICK = 1_000

/** Returns a message's delay in ms, or 0 if it is to be routed at once. */
export function delayOf(headers: FieldTable): number {
  const value = headers.get(DELAY)
  const ms = typeof value === 'number' || typeof value === 'string' ? Math.trunc(Number(value)) : 0
  return ms > 0 && ms <= DELAY_MS_MAX ? ms : 0
}

/**
 * The waiting messages of one `x-delayed-message` exchange. It is a queue that clients cannot address, so its messages are
 * logged, paged and replicated like all others. The time field of a record holds its due time instead of an expiry time.
 * Only the serving broker keeps the index by due time, and builds it again after a restart or a failover.
 */
export class DelayStore extends Queue {
  readonly #context: QueueContext
  readonly #index = new DueTimes()
  /** True while a due message is read from disk. Later ones wait for it, which keeps their order. */
  #isReading = false
  #lastRecovered = 0

  constructor(context: QueueContext, id: number, virtualHost: string, exchange: string, isDurable: boolean) {
    const flags = { isDurable, isExclusive: false, isAutoDelete: false }
    super(context, id, virtualHost, { name: exchange, ...flags, args: EMPTY_TABLE })
    this.#context = context
  }

  override get dueInMs(): number {
    // A message that is not indexed yet may be due.
    return this.#isReading || this.messageCount > 0 ? 0 : this.#index.earliest - this.messageTimeMs
  }

  override append(message: Uint8Array, start: number, end: number, nowMs: number, sharing?: Sharing): void {
    const dueMs = nowMs + this.#context.skippedMs + delayOf(headersOf(message, start))
    this.levels.open(0).append(message, start, end, dueMs, sharing)
    this.#context.wake(this)
  }

  override recovered(): void {
    super.recovered()
    this.#lastRecovered = (this.levels.backlogs[0]?.end ?? 1) - 1
  }

  /** Indexes new messages, and releases those that are due. */
  override dispatch(): void {
    const backlog = this.levels.backlogs[0]
    if (backlog === undefined) return
    let work = WORK_PER_TICK
    for (; work > 0 && backlog.peek(); work--) {
      backlog.take()
      this.#index.add(backlog.expiresMs, backlog.sequence)
    }
    backlog.releasePeeked()
    if (work === 0) this.#context.wake(this)
    // After a recovery, a message that is not indexed yet may be the earliest.
    if (backlog.ready === 0 || backlog.sequence >= this.#lastRecovered) this.#releaseDue(backlog)
  }

  #releaseDue(backlog: Backlog): void {
    const context = this.#context
    for (let work = WORK_PER_TICK; !this.#isReading; work--) {
      const dueMs = this.#index.earliest
      if (dueMs > this.messageTimeMs) {
        context.setTimer(this, dueMs - context.skippedMs)
        return
      }
      if (work === 0) {
        context.wake(this)
        return
      }
      const sequence = this.#index.take()
      this.#isReading = true
      backlog.read(sequence, (bytes, start) => {
        this.#isReading = false
        if (this.isDeleted) return
        // The message is logged for its queues before it is settled here, so a crash in between cannot lose it.
        context.releaseDelayed(this, released(bytes, start))
        this.settle(0, sequence, 'acknowledged')
        context.wake(this)
      })
    }
  }
}

/** Negates `x-delay`, as RabbitMQ's plugin does, so that the message is not delayed again. Its TTL starts now. */
function released(bytes: Uint8Array, start: number): Uint8Array {
  const headers = new Map([[DELAY, -delayOf(headersOf(bytes, start))]])
  const message = rewrittenMessage(bytes, start, envelopeOf(bytes, start), { headers })
  const expiration = expirationOf(bytes, start)
  setTime(message, 0, expiration === undefined ? 0 : Number(expiration) + 1)
  return message
}

/** A min-heap of sequence numbers, by due time and then by sequence number. It needs no object per message. */
class DueTimes {
  readonly #dueMs: number[] = []
  readonly #sequences: number[] = []

  get earliest(): number {
    return this.#dueMs[0] ?? Number.POSITIVE_INFINITY
  }

  add(dueMs: number, sequence: number): void {
    this.#sequences.push(sequence)
    for (
      let at = this.#dueMs.push(dueMs) - 1;
      at > 0 && this.#isBefore(at, (at - 1) >>> 1);
      at = (at - 1) >>> 1
    )
      this.#swap(at, (at - 1) >>> 1)
  }

  take(): number {
    const size = this.#dueMs.length - 1
    this.#swap(0, size)
    for (let at = 0, child = 1; child < size; at = child, child = at * 2 + 1) {
      if (child + 1 < size && this.#isBefore(child + 1, child)) child++
      if (!this.#isBefore(child, at)) break
      this.#swap(at, child)
    }
    this.#dueMs.pop()
    return this.#sequences.pop()!
  }

  #isBefore(a: number, b: number): boolean {
    return (this.#dueMs[a]! - this.#dueMs[b]! || this.#sequences[a]! - this.#sequences[b]!) < 0
  }

  #swap(a: number, b: number): void {
    for (const list of [this.#dueMs, this.#sequences]) [list[a], list[b]] = [list[b]!, list[a]!]
  }
}
