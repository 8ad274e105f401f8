import {
  AdaptiveConcurrency,
  type CallOutcome,
  GovernanceRefusal,
  LoadShedder,
  type ResolvedAdaptiveOptions,
  type ResolvedSheddingOptions,
} from '../../core/index.ts'
import type { GuardWorld } from '../guard-world.ts'
import type { GuardedCall } from '../guarded-call.ts'
import type { Hook } from './hook.ts'

/** Applies an adaptive concurrency limit. */
export class AdaptiveHook implements Hook {
  readonly #name: string
  readonly #adaptive: AdaptiveConcurrency

  constructor(name: string, options: ResolvedAdaptiveOptions) {
    this.#name = name
    this.#adaptive = new AdaptiveConcurrency(options)
  }

  get status(): { readonly limit: number; readonly inFlight: number } {
    return { limit: this.#adaptive.limit, inFlight: this.#adaptive.inFlight }
  }

  onStart(call: GuardedCall): undefined {
    if (this.#adaptive.acquire(call.priority)) return undefined
    const { limit, inFlight } = this.status
    throw new GovernanceRefusal(
      'GOVERNANCE_OVERLOADED',
      `${this.#name}: ${inFlight} calls are in flight and the adaptive limit is ${limit}; calls of ${call.priority} priority are rejected`,
    )
  }

  onEnd(call: GuardedCall, nowMs: number, outcome: CallOutcome, timedOut: boolean): void {
    const ended = timedOut ? 'dropped' : outcome === 'success' ? 'success' : 'ignored'
    this.#adaptive.onEnd(nowMs, nowMs - call.startMs, ended)
  }
}

/** Sheds load by event-loop delay. */
export class SheddingHook implements Hook {
  readonly #name: string
  readonly #shedder: LoadShedder
  readonly #world: GuardWorld
  #inFlight = 0

  constructor(name: string, options: ResolvedSheddingOptions, world: GuardWorld) {
    this.#name = name
    this.#shedder = new LoadShedder(options)
    this.#world = world
  }

  onStart(call: GuardedCall): undefined {
    const delayMs = this.#world.eventLoopDelayMs()
    this.#shedder.onEventLoopDelay(delayMs)
    if (!this.#shedder.admits(this.#world.clock.monotonicMs(), this.#inFlight, call.priority))
      throw new GovernanceRefusal(
        'GOVERNANCE_OVERLOADED',
        `${this.#name}: the event loop is ${Math.round(delayMs)} ms late with ${this.#inFlight} calls in flight; calls of ${call.priority} priority are shed`,
      )
    this.#inFlight++
    return undefined
  }

  onEnd(call: GuardedCall, nowMs: number, outcome: CallOutcome): void {
    if (outcome !== 'ignored') this.#shedder.onEnd(nowMs, nowMs - call.startMs)
  }

  onSettled(): void {
    this.#inFlight--
  }
}
