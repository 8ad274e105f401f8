import type { AttemptOutcome } from './attempt-outcome.ts'

/**
 * Time constant of the latency EWMA, in ms (the half-life is 0.7 of it). Long enough that a slow instance is not
 * retried every second.
 */
export const LATENCY_DECAY_MS = 10_000
/** Time without a response after which the latency counts as unknown, in ms. */
export const LATENCY_FORGET_MS = 30_000
/** Differences far below this are noise of the network and the machine, ms. */
export const LATENCY_FLOOR_MS = 1
/** The first response of an instance includes its warm-up, and is not used. */
const SAMPLES_MIN = 2
/** Cost of an instance with unknown latency and a call in flight, in ms; higher than any known cost. */
const UNKNOWN_MS = 1_000_000
/** A rejection, or the failure of a dependency, doubles the latency estimate, within these bounds, in ms. */
const REFUSED_MS_MIN = 50
const REFUSED_MS_MAX = 1_000

/**
 * One consumer's load on one instance: calls in flight, and latency. The latency is a peak EWMA: it rises at once with
 * a slow response, and decays with faster ones or with time.
 */
export class Load {
  #inFlight = 0
  #latencyMs = 0
  #observedMs = Number.NEGATIVE_INFINITY
  #samples = 0

  /** Attempts in flight. */
  get inFlight(): number {
    return this.#inFlight
  }

  onStart(): void {
    this.#inFlight++
  }

  onEnd(nowMs: number, durationMs: number | undefined, outcome: AttemptOutcome): void {
    this.#inFlight--
    if (outcome === 'failed') return // No evidence about latency; `Health` handles it.
    if (outcome === 'refused' || outcome === 'degraded')
      this.#raise(nowMs, Math.min(Math.max(2 * this.#latencyMs, REFUSED_MS_MIN), REFUSED_MS_MAX))
    else if (durationMs === undefined) return
    else if (outcome === 'ok' || outcome === 'late') this.#observe(nowMs, durationMs)
    // A fast error must not lower the estimate, and a cancelled attempt gives only a lower bound.
    else this.#raise(nowMs, durationMs)
  }

  /**
   * Expected latency of the next call, in ms; 0 if unknown and idle. `pressure`: attempts that it would queue behind.
   */
  costMs(nowMs: number, pressure: number): number {
    const idleMs = nowMs - this.#observedMs
    if (this.#samples < SAMPLES_MIN || idleMs > LATENCY_FORGET_MS)
      return this.#inFlight === 0 ? 0 : UNKNOWN_MS * (1 + pressure)
    return (this.#latencyMs * Math.exp(-idleMs / LATENCY_DECAY_MS) + LATENCY_FLOOR_MS) * (1 + pressure)
  }

  #observe(nowMs: number, durationMs: number): void {
    const kept = Math.exp((this.#observedMs - nowMs) / LATENCY_DECAY_MS)
    const peak = durationMs > this.#latencyMs * kept || this.#samples < SAMPLES_MIN
    this.#latencyMs = peak ? durationMs : this.#latencyMs * kept + durationMs * (1 - kept)
    this.#observedMs = nowMs
    this.#samples++
  }

  #raise(nowMs: number, durationMs: number): void {
    if (durationMs > this.#latencyMs * Math.exp((this.#observedMs - nowMs) / LATENCY_DECAY_MS))
      this.#observe(nowMs, durationMs)
  }
}
