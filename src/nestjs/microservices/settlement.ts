import { nonRetryable } from '../../mq/index.ts'
import type { Delivery, RawQueue } from '../../mq/internal.ts'
import { abortableWait } from '../../platform/base/index.ts'
import { nodeUnrefTimers } from '../../platform/host/index.ts'
import { warn } from '../../platform/telemetry/index.ts'
import type { ResolvedTransportOptions } from './options.ts'

/** The effect of `ack`, and of `nack` or `reject` with and without `requeue`. */
export type Decision = 'ack' | 'requeue' | 'reject'

/** Time after which a missing acknowledgement is reported, in ms. */
const ACK_WARNING_MS = 60_000

/**
 * The outcome of one delivery. The first of the application's decision and the transport's own counts. It takes effect at once and
 * frees the consumer's slot, also if the handlers still run.
 */
export class Settlement {
  /** Rejects if the message must be retried or dead-lettered. */
  readonly outcome: Promise<void>
  isSettled = false
  /** True if the message has left its queue, so that no other server answers it. */
  isRemoved = false
  readonly #where: string
  readonly #waitsForAck: boolean
  readonly #queue: RawQueue
  readonly #delivery: Delivery
  #resolve!: () => void
  #reject!: (error: unknown) => void
  #hasDecision = false
  #decided: (() => void) | undefined

  constructor({ where, waitsForAck }: ResolvedTransportOptions, queue: RawQueue, delivery: Delivery) {
    this.#where = where
    this.#waitsForAck = waitsForAck
    this.#queue = queue
    this.#delivery = delivery
    this.outcome = new Promise((resolve, reject) => {
      this.#resolve = resolve
      this.#reject = reject
    })
  }

  /** Applies a call of `ack`, `nack` or `reject`. */
  decide(decision: Decision): void {
    if (this.#hasDecision) return
    this.#hasDecision = true
    this.#decided?.()

    if (!this.isSettled) this.#settle(decision)
    else if (this.isRemoved && decision !== 'ack') {
      const why = this.#waitsForAck
        ? 'a request is acknowledged with its last reply; call it before the handler answers, or send the work as an event'
        : 'the message was acknowledged when its handler returned or its stream began; call it before that, or set noAck: false'
      warnOfTransport(`${this.#where}: nack or reject had no effect, because ${why}`)
    }
  }

  acknowledge(): void {
    if (!this.isSettled) this.#settle('ack')
  }

  fail(error: unknown): void {
    this.isSettled = true
    this.#reject(error)
  }

  /** Waits for a decision that has not been made yet. Rejects with the signal's reason. */
  wait(pattern: string, signal: AbortSignal): Promise<void> {
    return abortableWait<void>(signal, (resolve) => {
      this.#decided = resolve
      const problem = `${this.#where}: an event ${pattern} is unacknowledged ${ACK_WARNING_MS} ms after its handler returned, and counts against concurrency; call ack, nack or reject on every path, or remove noAck: false`
      const timer = nodeUnrefTimers.after(ACK_WARNING_MS, () => warnOfTransport(problem))
      return () => timer.cancel()
    })
  }

  #settle(decision: Decision): void {
    const requeue = decision === 'requeue'
    this.isSettled = true
    this.isRemoved = !requeue && !this.#delivery.signal.aborted
    if (decision !== 'ack') this.#delivery.rejection = { requeue }

    // Without a dead-letter exchange the broker discards a rejected message, so the consumer first copies it to `<queue>.dead`.
    // A message that fenbu has republished has another routing key, which that exchange may not route.
    const isKeptByBroker = this.#queue.hasDeadLetterExchange && !this.#delivery.isRepublished
    if (decision === 'reject' && !isKeptByBroker)
      this.#reject(nonRetryable(new Error('the handler called nack or reject without requeue')))
    else this.#resolve()
  }
}

export function warnOfTransport(problem: string): void {
  warn(problem, { type: 'FenbuConsumer' })
}
