import { PREFETCH_MAX } from '../../mq/internal.ts'
import type { Timer } from '../../platform/base/index.ts'
import { nodeUnrefTimers } from '../../platform/host/index.ts'
import type { ResolvedTransportOptions } from './options.ts'
import { warnOfTransport } from './settlement.ts'

/** Time for which all slots must be busy without a completion, in ms. */
const STALL_MS = 20_000
/** Shortest interval between two warnings, in ms. Handlers may simply be slow. */
const QUIET_MS = 600_000

/** Warns if all slots of `concurrency` stay busy, as they do when the handlers of two services wait for each other. */
export class BusySlots {
  readonly #options: ResolvedTransportOptions
  #busy = 0
  #timer: Timer | undefined
  #warnedMs = Number.NEGATIVE_INFINITY

  constructor(options: ResolvedTransportOptions) {
    this.#options = options
  }

  taken(): void {
    this.#busy++
    this.#restart()
  }

  freed(): void {
    this.#busy--
    this.#restart()
  }

  #restart(): void {
    this.#timer?.cancel()
    const isFull = this.#busy >= this.#options.consumeOptions.concurrency
    this.#timer = isFull ? nodeUnrefTimers.after(STALL_MS, () => this.#warn()) : undefined
  }

  #warn(): void {
    const nowMs = performance.now()
    if (nowMs - this.#warnedMs < QUIET_MS) return
    this.#warnedMs = nowMs

    const { where, consumeOptions } = this.#options
    warnOfTransport(
      `${where}: all ${consumeOptions.concurrency} slots of concurrency have been busy for ${STALL_MS / 1_000} s without a completion, so no other event or request starts; if the handlers wait for a service that calls this one, ${this.#remedy()}`,
    )
  }

  #remedy(): string {
    const { isUnlimited, consumeOptions } = this.#options
    if (consumeOptions.concurrency === PREFETCH_MAX) return 'call ack before they wait'
    if (consumeOptions.prefetch === undefined) return 'set concurrency: Infinity'
    return isUnlimited ? 'remove prefetch' : 'remove prefetch and set concurrency: Infinity'
  }
}
