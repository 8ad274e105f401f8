import { describeError } from '../../platform/base/index.ts'
import type { Publisher } from '../publishing/publisher.ts'
import type { Delivery } from './delivery.ts'

/**
 * Deliveries of one consumer that stay unacknowledged because a publish cannot complete. They occupy no
 * handler's slot: a broker that blocks publishers needs its consumers to drain the queues.
 */
export class HeldDeliveries {
  readonly #what: string
  readonly #publisher: Publisher
  readonly #warn: (problem: string) => void
  readonly #reasons = new Map<Delivery, unknown>()
  readonly #blockedWork = new Set<Promise<unknown>>()

  /** `what` follows their number in the problem. */
  constructor(what: string, publisher: Publisher, warn: (problem: string) => void) {
    this.#what = what
    this.#publisher = publisher
    this.#warn = warn
  }

  get deliveries(): Iterable<Delivery> {
    return this.#reasons.keys()
  }

  get problem(): string | undefined {
    return this.#reasons.size === 0 ? undefined : this.#describe()
  }

  reasonOf(delivery: Delivery): unknown {
    return this.#reasons.get(delivery)
  }

  /** Records the latest reason, and calls `onHeld` unless the delivery is held already. */
  hold(delivery: Delivery, reason: unknown, onHeld: () => void): void {
    const wasHeld = this.#reasons.has(delivery)
    this.#reasons.set(delivery, reason)
    if (wasHeld) return

    if (this.#reasons.size === 1) this.#warn(this.#describe())
    onHeld()
  }

  /** Holds the delivery if the broker blocks publishers during `work`, and releases it when `work` ends. */
  async holdIfBlocked<Result>(
    delivery: Delivery,
    work: Promise<Result>,
    onHeld: () => void,
  ): Promise<Result> {
    const stopListening = this.#publisher.onBlocked((reason) => {
      this.#blockedWork.add(work)
      // An earlier error says whether a copy may have arrived.
      this.hold(delivery, this.reasonOf(delivery) ?? reason, onHeld)
    })
    try {
      return await work
    } finally {
      stopListening()
      this.#blockedWork.delete(work)
      this.#reasons.delete(delivery)
    }
  }

  /** Resolves when the work that the broker has blocked so far has ended. */
  whenPublished(): Promise<unknown> {
    return Promise.allSettled(this.#blockedWork)
  }

  #describe(): string {
    const [reason] = this.#reasons.values()
    return `${this.#reasons.size} ${this.#what} and stay unacknowledged: ${describeError(reason)}`
  }
}
