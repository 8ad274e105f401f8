import type { Broker, TimerTarget } from '../broker.ts'
import type { Unacked } from './unacked.ts'

/**
 * Detects deliveries that stay unacknowledged for `consumerTimeoutMs`. To avoid a timestamp per delivery, it remembers
 * one delivery tag and checks it when the timer fires. Detection therefore takes between one and two timeouts.
 */
export class ConsumerTimeout implements TimerTarget {
  readonly #broker: Broker
  readonly #unacked: Unacked
  readonly #onTimeout: () => void
  /** The newest delivery tag when the timer was started; 0 if no timer is running. */
  #upTo = 0

  constructor(broker: Broker, unacked: Unacked, onTimeout: () => void) {
    this.#broker = broker
    this.#unacked = unacked
    this.#onTimeout = onTimeout
  }

  /** Starts the timer, unless it is running. Called for each delivery that needs an acknowledgement. */
  delivered(): void {
    const { consumerTimeoutMs } = this.#broker.options
    if (this.#upTo > 0 || consumerTimeoutMs === 0) return
    this.#upTo = this.#unacked.nextTag - 1
    this.#broker.setTimer(this, this.#broker.nowMs + consumerTimeoutMs)
  }

  onTimer(): void {
    const isOverdue = this.#unacked.oldestTag <= this.#upTo
    this.#upTo = 0
    if (isOverdue) this.#onTimeout()
    else if (this.#unacked.size > 0) this.delivered()
  }

  close(): void {
    if (this.#upTo > 0) this.#broker.setTimer(this, Number.POSITIVE_INFINITY)
    this.#upTo = 0
  }
}
