import { assert, backoffMs } from '../../../base/index.ts'
import type { ResolvedBreakerOptions } from './breaker-options.ts'
import { CountedOutcomes, type OutcomeWindow, TimedOutcomes } from './outcome-window.ts'

/** `ignored`: says nothing about the one called, such as a call that the caller gave up or that was refused here. */
export type CallOutcome = 'success' | 'failure' | 'ignored'
export type BreakerState = 'closed' | 'open' | 'half-open'

/** A breaker at one moment. */
export interface BreakerStats {
  readonly state: BreakerState
  /** Calls of its window, those that failed, and those that were slow. */
  readonly calls: number
  readonly failures: number
  readonly slow: number
  /** Times that it opened since it was made. */
  readonly openings: number
  /** How long until it lets a call through, ms; 0 if it would now. */
  readonly retryAfterMs: number
}

/** Names the phase that a call began in; 0 is no ticket. What ends in another phase says nothing about this one. */
export type BreakerTicket = number

/**
 * Stops calls to what fails or is slow, so that they fail fast or go elsewhere. Closed: calls pass and are judged over
 * a window. Open: none pass, for `openMs`, doubled with each time it opens again until `openMsMax`. Half-open: up to
 * `probes` calls pass; once all have ended well enough it closes and forgets, as soon as too many have failed or were
 * slow it opens again. Time passes only by its inputs.
 */
export class Breaker {
  readonly #options: ResolvedBreakerOptions
  readonly #window: OutcomeWindow
  #state: BreakerState = 'closed'
  #phase: BreakerTicket = 1
  /** Times that it opened since it was last closed. */
  #opened = 0
  /** Since it was made. */
  #openings = 0
  /** When it may be tried again; in half-open, when the probes that have not ended are given up. */
  #untilMs = 0
  #probesStarted = 0
  #probesEnded = 0
  #probesFailed = 0
  #probesSlow = 0

  constructor(options: ResolvedBreakerOptions) {
    this.#options = options
    const { windowCalls, windowMs } = options
    this.#window = windowCalls === undefined ? new TimedOutcomes(windowMs) : new CountedOutcomes(windowCalls)
  }

  /** An open one whose time is over is `half-open`: the next call is a probe. */
  state(nowMs: number): BreakerState {
    return this.#state === 'open' && nowMs >= this.#untilMs ? 'half-open' : this.#state
  }

  /** What it has seen, for people. */
  stats(nowMs: number): BreakerStats {
    return {
      state: this.state(nowMs),
      calls: this.#window.calls(nowMs),
      failures: this.#window.failures(nowMs),
      slow: this.#window.slows(nowMs),
      openings: this.#openings,
      retryAfterMs: this.retryAfterMs(nowMs),
    }
  }

  /** @deprecated Use `stats`. */
  figures(nowMs: number): BreakerStats {
    return this.stats(nowMs)
  }

  /** Whether `acquire` would give a ticket now. Changes nothing, so that a balancer may ask for every candidate. */
  wouldPermit(nowMs: number): boolean {
    if (this.#state === 'closed' || nowMs >= this.#untilMs) return true
    return this.#state === 'half-open' && this.#probesStarted < this.#options.probes
  }

  /** A ticket for one call, to be handed back to `onEnd`; 0 if it may not be made. */
  acquire(nowMs: number): BreakerTicket {
    if (this.#state === 'closed') return this.#phase
    if (!this.wouldPermit(nowMs)) return 0
    // All probes of a round started and some never ended: a new round takes its place.
    if (this.#state === 'open' || this.#probesStarted === this.#options.probes) this.#startProbing()
    this.#probesStarted++
    this.#untilMs = nowMs + this.#options.probeTimeoutMs
    return this.#phase
  }

  onEnd(nowMs: number, ticket: BreakerTicket, outcome: CallOutcome, durationMs: number): void {
    if (ticket !== this.#phase) return
    const failed = outcome === 'failure'
    const slow = outcome !== 'ignored' && durationMs > this.#options.slowCallMs
    if (this.#state === 'half-open') this.#probeEnded(nowMs, outcome, slow)
    else if (outcome !== 'ignored') this.#recorded(nowMs, failed, slow)
  }

  /** How long until asking again makes sense, ms; 0 if a call would be permitted now. */
  retryAfterMs(nowMs: number): number {
    if (this.wouldPermit(nowMs)) return 0
    return Math.max(1, Math.ceil(Math.min(this.#untilMs - nowMs, this.#options.openMsMax)))
  }

  #recorded(nowMs: number, failed: boolean, slow: boolean): void {
    assert(this.#state === 'closed', 'only calls of the closed phase are recorded')
    this.#window.record(nowMs, failed, slow)
    const calls = this.#window.calls(nowMs)
    if (calls < this.#options.minCalls) return
    if (this.#tooMany(this.#window.failures(nowMs), this.#window.slows(nowMs), calls)) this.#open(nowMs)
  }

  #probeEnded(nowMs: number, outcome: CallOutcome, slow: boolean): void {
    if (outcome === 'ignored') {
      this.#probesStarted--
      return
    }
    this.#probesEnded++
    if (outcome === 'failure') this.#probesFailed++
    if (slow) this.#probesSlow++
    const { probes } = this.#options
    if (this.#tooMany(this.#probesFailed, this.#probesSlow, probes)) this.#open(nowMs)
    else if (this.#probesEnded === probes) this.#close()
  }

  #tooMany(failures: number, slows: number, calls: number): boolean {
    return failures >= this.#options.failureRatio * calls || slows >= this.#options.slowRatio * calls
  }

  #open(nowMs: number): void {
    const { openMs, openMsMax } = this.#options
    this.#state = 'open'
    this.#phase++
    this.#untilMs = nowMs + backoffMs(openMs, openMsMax, this.#opened)
    this.#opened++
    this.#openings++
  }

  #startProbing(): void {
    this.#state = 'half-open'
    this.#phase++
    this.#probesStarted = 0
    this.#probesEnded = 0
    this.#probesFailed = 0
    this.#probesSlow = 0
  }

  #close(): void {
    this.#state = 'closed'
    this.#phase++
    this.#opened = 0
    this.#window.clear()
  }
}
