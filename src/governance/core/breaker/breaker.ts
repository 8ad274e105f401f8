import { assert, backoffMs } from '../../../platform/base/index.ts'
import type { ResolvedBreakerOptions } from './breaker-options.ts'
import { CountedOutcomes, type OutcomeWindow, TimedOutcomes } from './outcome-window.ts'

/** `ignored`: no evidence about the callee, as when the caller cancelled or the call was rejected locally. */
export type CallOutcome = 'success' | 'failure' | 'ignored'
export type BreakerState = 'closed' | 'open' | 'half-open'

/** A snapshot of a circuit breaker. */
export interface BreakerStats {
  readonly state: BreakerState
  /** Calls in the window: all, failed and slow. */
  readonly calls: number
  readonly failures: number
  readonly slow: number
  /** Number of times that it has opened. */
  readonly openings: number
  /** Time until it permits a call, in ms; 0 if it does now. */
  readonly retryAfterMs: number
}

/** Identifies the phase in which a call began; 0 means rejected. Results from an earlier phase are ignored. */
export type BreakerTicket = number

/**
 * A circuit breaker. Closed: calls pass, and their outcomes are recorded in a sliding window. Open: no call passes for
 * `openMs`, which doubles on each reopening up to `openMsMax`. Half-open: up to `probes` calls pass; it closes once all
 * have ended below the thresholds, and reopens as soon as too many failed or were slow. Time is an input.
 */
export class Breaker {
  readonly #options: ResolvedBreakerOptions
  readonly #window: OutcomeWindow
  #state: BreakerState = 'closed'
  #phase: BreakerTicket = 1
  /** Times that it opened since it was last closed. */
  #opened = 0
  /** Times that it has opened in total. */
  #openings = 0
  /** End of the open state; in half-open, the time at which unfinished probes are abandoned. */
  #untilMs = 0
  #probesStarted = 0
  /** Probes in flight whose caller shortened the timeout. They may never give a result, so they exclude no other call. */
  #shortenedProbes = 0
  #probesEnded = 0
  #probesFailed = 0
  #probesSlow = 0

  constructor(options: ResolvedBreakerOptions) {
    this.#options = options
    const { windowCalls, windowMs } = options
    this.#window = windowCalls === undefined ? new TimedOutcomes(windowMs) : new CountedOutcomes(windowCalls)
  }

  /** An open breaker whose time has passed reports `half-open`: the next call is a probe. */
  state(nowMs: number): BreakerState {
    return this.#state === 'open' && nowMs >= this.#untilMs ? 'half-open' : this.#state
  }

  /** Number of times that it has opened. */
  get openings(): number {
    return this.#openings
  }

  /** Returns a snapshot for monitoring. */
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

  /** True if `acquire` would succeed now. Has no side effect, so a balancer can call it for every candidate. */
  wouldPermit(nowMs: number, shortened = false): boolean {
    if (this.#state === 'closed' || nowMs >= this.#untilMs) return true
    return this.#state === 'half-open' && this.#hasFreeProbe(shortened)
  }

  /** Returns a ticket for one call, to be passed to `onEnd`; 0 if the call is rejected. */
  acquire(nowMs: number, shortened = false): BreakerTicket {
    if (this.#state === 'closed') return this.#phase
    if (!this.wouldPermit(nowMs, shortened)) return 0
    // Starts a new round of probes, also if some of the previous round never ended.
    if (this.#state === 'open' || !this.#hasFreeProbe(shortened)) this.#startProbing()
    this.#probesStarted++
    if (shortened) this.#shortenedProbes++
    this.#untilMs = nowMs + this.#options.probeTimeoutMs
    return this.#phase
  }

  onEnd(
    nowMs: number,
    ticket: BreakerTicket,
    outcome: CallOutcome,
    durationMs: number | undefined,
    shortened = false,
  ): void {
    if (ticket !== this.#phase) return
    if (shortened && this.#state === 'half-open') this.#shortenedProbes--
    const failed = outcome === 'failure'
    const slow = outcome !== 'ignored' && durationMs !== undefined && durationMs > this.#options.slowCallMs
    if (this.#state === 'half-open') this.#probeEnded(nowMs, outcome, slow)
    else if (outcome !== 'ignored') this.#recorded(nowMs, failed, slow)
  }

  /** Time until a retry can succeed, in ms; 0 if a call is permitted now. */
  retryAfterMs(nowMs: number, shortened = false): number {
    if (this.wouldPermit(nowMs, shortened)) return 0
    return Math.max(1, Math.ceil(Math.min(this.#untilMs - nowMs, this.#options.openMsMax)))
  }

  #hasFreeProbe(shortened: boolean): boolean {
    return this.#probesStarted - (shortened ? 0 : this.#shortenedProbes) < this.#options.probes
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
    this.#shortenedProbes = 0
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
