import { type CallOutcome, type HedgePolicy, hedgeDelayMs, LatencyHistogram } from '../../core/index.ts'
import type { GuardWorld } from '../guard-world.ts'
import type { GuardedCall } from '../guarded-call.ts'
import type { Hook } from './hook.ts'

/** Starts the hedge timer. It is the last hook, so that queueing time does not count as latency. */
export class HedgeHook implements Hook {
  readonly #policy: HedgePolicy
  readonly #world: GuardWorld
  readonly #latencies = new LatencyHistogram()

  constructor(delay: HedgePolicy['delay'], world: GuardWorld) {
    // Setting the option declares the function idempotent.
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
    // A superseded attempt took at least this long. Without these samples the percentile would fall with every hedge.
    const latencyMs = outcome === 'success' || call.superseded ? call.latencyMs(nowMs) : undefined
    if (latencyMs !== undefined) this.#latencies.record(nowMs, latencyMs)
  }
}
