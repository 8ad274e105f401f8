import { type CallOutcome, type HedgePolicy, hedgeDelayMs, LatencyHistogram } from '../../core/index.ts'
import type { GuardWorld } from '../guard-world.ts'
import type { GuardedCall } from '../guarded-call.ts'
import type { Hook } from './hook.ts'

/** Tells a call when its function has become slow. The last hook: time in a queue does not make a function slow. */
export class HedgeHook implements Hook {
  readonly #policy: HedgePolicy
  readonly #world: GuardWorld
  readonly #latencies = new LatencyHistogram()

  constructor(delay: HedgePolicy['delay'], world: GuardWorld) {
    // Whoever gives the option says so.
    this.#policy = { delay, idempotent: true }
    this.#world = world
  }

  onStart(call: GuardedCall): undefined {
    const { onSlow } = call
    const delayMs = onSlow && hedgeDelayMs(this.#policy, this.#latencies)
    if (delayMs !== undefined) call.slowTimer = this.#world.timers.after(delayMs, onSlow!)
  }

  onEnd(call: GuardedCall, nowMs: number, outcome: CallOutcome): void {
    if (call.onSlow === undefined) return
    call.slowTimer?.cancel()
    // Who was overtaken took at least so long. Without those the percentile would sink with every hedge.
    if (outcome === 'success' || call.superseded) this.#latencies.record(nowMs, nowMs - call.startMs)
  }
}
