import {
  Breaker,
  type BreakerState,
  type CallOutcome,
  GovernanceRefusal,
  type ResolvedBreakerOptions,
} from '../../core/index.ts'
import type { GuardWorld } from '../guard-world.ts'
import type { GuardedCall } from '../guarded-call.ts'
import type { Hook } from './hook.ts'

/**
 * The breaker's two hooks: `gate` rejects before a call waits for anything, and `ticket` acquires just before it
 * starts.
 */
export class BreakerHooks {
  readonly breaker: Breaker
  /** Checks without side effects. */
  readonly gate: Hook
  readonly ticket: Hook
  readonly #name: string
  readonly #world: GuardWorld
  readonly #onState: (from: BreakerState, to: BreakerState) => void
  /** A closed breaker admits a call at any time, so the hooks then save the cost of reading the clock. */
  #state: BreakerState = 'closed'

  constructor(
    name: string,
    options: ResolvedBreakerOptions,
    world: GuardWorld,
    onState: (from: BreakerState, to: BreakerState) => void,
  ) {
    this.#name = name
    this.#world = world
    this.#onState = onState
    this.breaker = new Breaker(options)
    this.gate = { onStart: () => this.#check() }
    this.ticket = {
      onStart: (call) => this.#acquire(call),
      onEnd: (call, nowMs, outcome) => this.#ended(call, nowMs, outcome),
    }
  }

  #check(): undefined {
    if (this.#state === 'closed') return undefined

    const nowMs = this.#world.clock.monotonicMs()
    if (!this.breaker.wouldPermit(nowMs)) throw this.#refusal(nowMs)
    return undefined
  }

  #acquire(call: GuardedCall): undefined {
    if (this.#state === 'closed') {
      call.ticket = this.breaker.acquire(call.startMs)
      return undefined
    }

    const nowMs = this.#world.clock.monotonicMs()
    call.ticket = this.breaker.acquire(nowMs)
    if (call.ticket === 0) throw this.#refusal(nowMs)
    this.#notice(nowMs)

    // The time of the application's listener is not that of the probe.
    call.startMs = this.#world.clock.monotonicMs()
    return undefined
  }

  #ended(call: GuardedCall, nowMs: number, outcome: CallOutcome): void {
    this.breaker.onEnd(nowMs, call.ticket, outcome, call.latencyMs(nowMs))
    this.#notice(nowMs)
  }

  #notice(nowMs: number): void {
    const before = this.#state
    this.#state = this.breaker.state(nowMs)
    if (before !== this.#state) this.#onState(before, this.#state)
  }

  #refusal(nowMs: number): GovernanceRefusal {
    const retryAfterMs = this.breaker.retryAfterMs(nowMs)
    return new GovernanceRefusal(
      'GOVERNANCE_BREAKER_OPEN',
      `${this.#name}: the breaker is ${this.breaker.state(nowMs)}; try again in ${retryAfterMs} ms`,
      retryAfterMs,
    )
  }
}
