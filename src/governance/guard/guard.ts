import {
  checkFunction,
  checkKnownOptions,
  copyUnlessFrozen,
  invalidOption,
  isThenable,
  optionError,
  sleep,
} from '../../platform/base/index.ts'
import { callOrThrowLater, OverloadWarning, UserHook } from '../../platform/telemetry/index.ts'
import {
  bulkheadAdvice,
  type CallOutcome,
  callerCauseOf,
  GovernanceRefusal,
  governanceError,
  inCheckOrder,
  isShortened,
  mayHedge,
  OWN_PAUSE_MS,
  PRIORITIES,
  RETRY_BUDGET_DEFAULTS,
  RetryBudget,
} from '../core/index.ts'
import { Fallback } from './fallback.ts'
import { type GuardCounters, type GuardEvent, type GuardStatus, newCounters } from './guard-events.ts'
import { type GuardOptions, type ResolvedGuardOptions, resolveGuardOptions } from './guard-options.ts'
import { type GuardWorld, nodeGuardWorld } from './guard-world.ts'
import { GuardedCall } from './guarded-call.ts'
import { GuardedRun, type RunOptions } from './guarded-run.ts'
import { hedgedRace } from './hedged-race.ts'
import { BreakerHooks } from './hooks/breaker-hooks.ts'
import { BulkheadHook } from './hooks/bulkhead-hook.ts'
import { HedgeHook } from './hooks/hedge-hook.ts'
import type { Hook } from './hooks/hook.ts'
import { LimitHook } from './hooks/limit-hook.ts'
import { AdaptiveHook, SheddingHook } from './hooks/overload-hooks.ts'
import { processPauses } from './process-pauses.ts'
import { Retrier } from './retrier.ts'
import { AttemptContext, type RunContext } from './run-context.ts'

const IS_FAILURE = new UserHook('isFailure')
const FALLBACK_WHEN = new UserHook('fallbackWhen')

export interface Guard<Answer = never> {
  /**
   * Runs the function if it is admitted, and returns its result. Rejects with the function's error, with
   * `GOVERNANCE_TIMEOUT`, or with a `GovernanceRefusal` if it did not run: `GOVERNANCE_LIMITED`,
   * `GOVERNANCE_BREAKER_OPEN`, `GOVERNANCE_BULKHEAD_FULL` or `GOVERNANCE_OVERLOADED`. If an earlier attempt may have
   * run, a refusal is a plain `FenbuError` with the same code, the outcome `unknown` and that attempt's error as its cause.
   */
  run<Result>(
    fn: (context: RunContext) => Result | PromiseLike<Result>,
    options?: RunOptions,
  ): Promise<Awaited<Result> | Answer>
  status(): GuardStatus
}

const RUN_DEFAULTS: RunOptions = {}
const RUN_OPTIONS = ['key', 'signal', 'priority', 'permits']
/** In a guard without `timeoutMs`, the timeout with which a caller's deadline is compared, in ms. */
const REFERENCE_TIMEOUT_MS = 1_000

/**
 * Creates a guard for any async function: rate limits, circuit breaker, bulkhead, adaptive concurrency, load shedding,
 * timeout, retries, hedging and fallback. Each is on only if its option is given. Use one guard per dependency.
 *
 * ```ts
 * const guard = govern({
 *   limit: { type: 'token-bucket', perSecond: 100 },
 *   breaker: { slowCallMs: 300 },
 *   timeoutMs: 800,
 *   fallback: { type: 'value', value: 'sold out?' },
 * })
 * const stock = await guard.run(({ signal }) => fetchStock('HHKB键盘', signal))
 * ```
 */
export function govern<Answer = never>(
  options: GuardOptions<Answer>,
  world: Partial<GuardWorld> = {},
): Guard<Answer> {
  return new HookedGuard(resolveGuardOptions(options), { ...nodeGuardWorld, ...world })
}

class HookedGuard<Answer> implements Guard<Answer> {
  readonly #options: ResolvedGuardOptions<Answer>
  readonly #world: GuardWorld
  /** In order: cheap rejections, then hooks that may wait, then the breaker's ticket just before the call starts. */
  readonly #hooks: readonly Hook[]
  /** The hooks that have `onSettled`. */
  readonly #settling: readonly Hook[]
  readonly #limits: readonly LimitHook[]
  readonly #bulkhead: BulkheadHook | undefined
  readonly #overloadWarning: OverloadWarning<void> | undefined
  readonly #adaptive: AdaptiveHook | undefined
  readonly #breaker: BreakerHooks | undefined
  readonly #retrier: Retrier | undefined
  readonly #hedge: HedgeHook | undefined
  /** Shared by the retries and hedges of all calls. */
  readonly #budget: RetryBudget | undefined
  readonly #fallback: Fallback<Answer> | undefined
  /** True if a hook judges the callee by its latency. */
  readonly #measuresPauses: boolean
  readonly #counters: GuardCounters = newCounters()
  /** The time of the last pause of the process when the last call ended, in ms. */
  #countedPauseMs = 0

  constructor(options: ResolvedGuardOptions<Answer>, world: GuardWorld) {
    this.#options = options
    this.#world = world
    const { name, policy, retry, hedge, fallback } = options
    const { limits, bulkhead, adaptive, breaker, shedding } = policy
    this.#limits = inCheckOrder(limits).map((limit) => new LimitHook(name, limit, world, options.limitStore))
    this.#bulkhead = bulkhead && new BulkheadHook(name, bulkhead, world)
    this.#overloadWarning =
      bulkhead &&
      new OverloadWarning(() => ({
        calls: `calls of the guard ${JSON.stringify(name)}`,
        advice: bulkheadAdvice(bulkhead),
      }))
    this.#adaptive = adaptive && new AdaptiveHook(name, adaptive)
    this.#breaker =
      breaker &&
      new BreakerHooks(name, breaker, world, (from, to) => this.#emit({ type: 'breaker', from, to }))
    if (retry || hedge) this.#budget = new RetryBudget(retry?.budget ?? RETRY_BUDGET_DEFAULTS)
    this.#retrier = retry && new Retrier(retry, this.#budget!, world)
    this.#hedge = hedge && new HedgeHook(hedge, world)
    this.#fallback = fallback && new Fallback(fallback)
    const shed = shedding && new SheddingHook(name, shedding, world)
    const hooks = [shed, this.#breaker?.gate, ...this.#limits, this.#bulkhead, this.#adaptive]
    this.#hooks = [...hooks, this.#breaker?.ticket, this.#hedge].filter((hook) => hook !== undefined)
    this.#settling = this.#hooks.filter((hook) => hook.onSettled !== undefined)

    // The pauses are measured in real time, so they say nothing about an injected clock.
    const judgesLatency = Number.isFinite(breaker?.slowCallMs) || this.#hedge !== undefined
    this.#measuresPauses = judgesLatency && world.clock === nodeGuardWorld.clock
  }

  /** This function and `#attempts` are not async, because each further promise adds a fifth to the cost of a call. */
  run<Result>(
    fn: (context: RunContext) => Result | PromiseLike<Result>,
    options: RunOptions = RUN_DEFAULTS,
  ): Promise<Awaited<Result> | Answer> {
    try {
      checkFunction('run', 'fn', fn)
      if (options !== RUN_DEFAULTS) checkKnownOptions('run', options, RUN_OPTIONS)
      const { key = '', signal } = options
      if (options !== RUN_DEFAULTS || this.#options.keyNeededBy !== undefined) this.#checkRunOptions(options)
      this.#counters.calls++
      if (this.#options.mock) return this.#mock(key)

      // The error of a single attempt already has the outcome of the whole call, unless it is the reason of a signal.
      const run = new GuardedRun(options)
      const isPlain = this.#budget === undefined && this.#fallback === undefined && signal === undefined
      return isPlain ? this.#attempts(fn, run) : this.#concluded(fn, run, key)
    } catch (error) {
      return Promise.reject(error)
    }
  }

  /** Gives an error the outcome of all attempts, and lets the fallback replace it. */
  async #concluded<Result>(
    fn: (context: RunContext) => Result | PromiseLike<Result>,
    run: GuardedRun,
    key: string,
  ): Promise<Awaited<Result> | Answer> {
    const { options } = run
    try {
      const result = await this.#attempts(fn, run)
      if (this.#fallback) this.#fallback.keep(this.#now(), key, result as Answer)
      return result
    } catch (last) {
      const error = run.withOverallOutcome(last)
      if (!this.#fallback || options.signal?.aborted || !this.#usesFallback(error)) throw error
      const answer = await this.#fallback.answer(this.#now(), key, error).catch((failure: unknown) => {
        throw run.withOverallOutcome(failure)
      })
      this.#counters.fallbacks++
      this.#emit({ type: 'fallback', key, error })
      return answer
    }
  }

  status(): GuardStatus {
    const { refused, ...counters } = this.#counters
    return {
      name: this.#options.name,
      ...counters,
      refused: { ...refused },
      breaker: this.#breaker?.breaker.state(this.#now()),
      bulkhead: this.#bulkhead?.status,
      adaptive: this.#adaptive?.status,
      keys: this.#limits.map(({ keys }) => keys).filter((keys) => keys !== undefined),
    }
  }

  /** Runs before the call, so that no fallback hides a mistake in its options. */
  #checkRunOptions({ key = '', priority = 'normal', permits = 1 }: RunOptions): void {
    const { name, keyNeededBy, usesKey } = this.#options
    const where = `${name}.run`
    if (typeof key !== 'string') throw invalidOption(where, 'key', key, 'a text')
    if (key === '' && keyNeededBy !== undefined)
      throw invalidOption(where, 'key', undefined, `a text: ${keyNeededBy}`)
    if (key !== '' && !usesKey)
      throw optionError(
        'OPTION_INVALID',
        `${where}: the guard would ignore key, because all calls share its policies; add keysMax to its limit, or omit key`,
      )
    if (!PRIORITIES.includes(priority))
      throw invalidOption(where, 'priority', priority, PRIORITIES.join(', '))
    if (!Number.isSafeInteger(permits) || permits < 1)
      throw invalidOption(where, 'permits', permits, 'a whole number from 1')
  }

  #call(run: GuardedRun, attempt: number): GuardedCall {
    const { key = '', priority = 'normal', permits = 1 } = run.options
    return new GuardedCall(run, key, permits, priority, attempt, this.#now())
  }

  #attempts<Result>(
    fn: (context: RunContext) => Result | PromiseLike<Result>,
    run: GuardedRun,
  ): Promise<Awaited<Result>> {
    const { timeoutMs = Number.POSITIVE_INFINITY } = this.#options.policy
    const call = this.#call(run, 1)
    run.deadlineMs = call.startMs + timeoutMs
    this.#budget?.onCall(call.startMs)
    return this.#retrier ? this.#retried(fn, call) : this.#hedged(fn, call, run.deadlineMs)
  }

  async #retried<Result>(
    fn: (context: RunContext) => Result | PromiseLike<Result>,
    first: GuardedCall,
  ): Promise<Awaited<Result>> {
    const { run } = first
    const { signal } = run.options
    const endMs = run.deadlineMs
    let call = first
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.#hedged(fn, call, endMs)
      } catch (error) {
        const afterMs = signal?.aborted ? undefined : this.#retryAfterMs(call, attempt, error, endMs)
        if (afterMs === undefined) throw error
        const next = (call.sibling ?? call).attempt + 1
        this.#counters.retries++
        this.#emit({ type: 'retry', key: call.key, attempt: next, afterMs, error })
        await sleep(this.#world.timers, afterMs, signal)
        call = this.#call(run, next)
      }
    }
  }

  /** Runs one attempt, and its hedge if the guard has that option. */
  #hedged<Result>(
    fn: (context: RunContext) => Result | PromiseLike<Result>,
    call: GuardedCall,
    endMs: number,
  ): Promise<Awaited<Result>> {
    const { signal } = call.run.options
    if (this.#hedge === undefined) return this.#governed(fn, call, signal, endMs)

    return hedgedRace(
      call,
      (one) => this.#governed(fn, one, signal, endMs),
      () => this.#newHedge(call, endMs),
    )
  }

  /** Creates the hedge of a slow attempt; undefined if the deadline or the budget forbids it. */
  #newHedge(slow: GuardedCall, endMs: number): GuardedCall | undefined {
    if (!mayHedge(1, true, this.#now(), endMs, this.#budget)) return undefined
    const hedge = this.#call(slow.run, slow.attempt + 1)
    slow.sibling = hedge
    hedge.sibling = slow
    this.#counters.hedges++
    this.#emit({ type: 'hedge', key: slow.key, attempt: hedge.attempt })
    return hedge
  }

  /**
   * Returns the delay before a retry, or undefined for none. This guard's own rejections and timeouts are never
   * retried.
   */
  #retryAfterMs(call: GuardedCall, attempt: number, error: unknown, endMs: number): number | undefined {
    if (this.#retrier === undefined || !call.began || call.abortedWith(error)) return undefined
    return this.#retrier.afterMs(attempt, error, this.#now(), endMs)
  }

  /** Runs one attempt. `endMs` is the deadline of all attempts. */
  async #governed<Result>(
    fn: (context: RunContext) => Result | PromiseLike<Result>,
    call: GuardedCall,
    signal: AbortSignal | undefined,
    endMs: number,
  ): Promise<Awaited<Result>> {
    const { timeoutMs } = this.#options.policy
    signal?.throwIfAborted()
    const onAbort = signal && (() => call.abort(signal.reason))
    if (onAbort) signal.addEventListener('abort', onAbort, { once: true })
    const timer =
      timeoutMs === undefined
        ? undefined
        : this.#world.timers.after(endMs - this.#now(), () => call.abort(this.#timeout(call, timeoutMs)))
    try {
      const admission = this.#admit(call)
      if (admission) {
        await admission
        call.throwIfAborted()
        call.startMs = this.#now()
      }
      const running = this.#begin(fn, call)
      const result = await (timer || signal || this.#hedge ? call.result(running) : running)
      if (call.superseded) call.throwIfAborted()
      call.sibling?.supersede()
      this.#ended(call, 'success', false)
      this.#counters.succeeded++
      return result
    } catch (error) {
      if (call.began) this.#failed(call, error, signal, endMs)
      else this.#notStarted(call, error, signal)
      throw error
    } finally {
      timer?.cancel()
      if (onAbort) signal.removeEventListener('abort', onAbort)
    }
  }

  /** Asks the hooks that have not yet admitted the call. Returns a promise only if one of them makes it wait. */
  #admit(call: GuardedCall): Promise<void> | undefined {
    for (let hook = this.#hooks[call.admissions]; hook; hook = this.#hooks[++call.admissions]) {
      const waiting = hook.onStart(call)
      if (waiting)
        return waiting.then(() => {
          call.admissions++
          call.throwIfAborted()
          return this.#admit(call)
        })
    }
    return undefined
  }

  #begin<Result>(
    fn: (context: RunContext) => Result | PromiseLike<Result>,
    call: GuardedCall,
  ): Promise<Awaited<Result>> {
    call.began = true
    call.run.began()
    const running = started(fn, new AttemptContext(call))

    // A function that blocks the process before it returns is slow itself, so the measurement begins only now.
    if (this.#measuresPauses) {
      processPauses.watch()
      call.earlierPauseMs = processPauses.lastMs()
    }

    if (this.#settling.length > 0) {
      const settled = (): void => {
        for (const hook of this.#settling) hook.onSettled?.()
      }
      running.then(settled, settled)
    }
    return running
  }

  #ended(call: GuardedCall, outcome: CallOutcome, timedOut: boolean): void {
    if (call.earlierPauseMs !== undefined) {
      // A pause may be the work of a guarded function, so it counts for the first call that ends after it.
      const pauseMs = processPauses.lastMs()
      call.spansPause = pauseMs !== call.earlierPauseMs && pauseMs === this.#countedPauseMs
      this.#countedPauseMs = pauseMs
      call.earlierPauseMs = undefined
      processPauses.unwatch()
    }

    const nowMs = this.#now()
    for (const hook of this.#hooks) hook.onEnd?.(call, nowMs, outcome, timedOut)
    if (!timedOut && outcome !== 'ignored') this.#overloadWarning?.endedInTime()
  }

  #failed(call: GuardedCall, error: unknown, signal: AbortSignal | undefined, endMs: number): void {
    // The function of an aborted attempt may still be running.
    if (!call.abortedWith(error)) call.run.failed(error)
    if (call.superseded) {
      this.#ended(call, 'ignored', false)
      return
    }
    const timedOut = this.#abortedOrTimedOut(call, error, signal)
    if (!timedOut && !signal?.aborted) this.#counters.failed++
    const isExcused = timedOut ? this.#now() - endMs > OWN_PAUSE_MS : this.#isCallersFault(call, error)
    if (signal?.aborted || isExcused) this.#ended(call, 'ignored', false)
    else this.#ended(call, timedOut || this.#isFailure(error) ? 'failure' : 'success', timedOut)
  }

  /** True if the function failed because of its caller's key, or early because of the deadline of an RPC caller. */
  #isCallersFault(call: GuardedCall, error: unknown): boolean {
    const { timeoutMs = REFERENCE_TIMEOUT_MS } = this.#options.policy
    const cause = callerCauseOf(error)
    return cause === 'deadline' ? isShortened(this.#now() - call.startMs, timeoutMs) : cause === 'key'
  }

  /** Releases the permits of a call that never started. */
  #notStarted(call: GuardedCall, error: unknown, signal: AbortSignal | undefined): void {
    const nowMs = this.#now()
    for (const hook of this.#hooks.slice(0, call.admissions)) {
      hook.onEnd?.(call, nowMs, 'ignored', false)
      hook.onSettled?.()
    }
    if (call.superseded || this.#abortedOrTimedOut(call, error, signal) || signal?.aborted) return
    if (!(error instanceof GovernanceRefusal)) return
    const { code, retryAfterMs } = error
    this.#counters.refused[code]++
    this.#emit({ type: 'refused', code, key: call.key, retryAfterMs })
  }

  /** Counts an abort or a timeout; returns true for a timeout. */
  #abortedOrTimedOut(call: GuardedCall, error: unknown, signal: AbortSignal | undefined): boolean {
    if (signal?.aborted) {
      this.#counters.aborted++
      return false
    }
    if (!call.abortedWith(error)) return false
    this.#counters.timedOut++
    this.#overloadWarning?.timedOut(this.#now())
    this.#emit({ type: 'timed-out', key: call.key })
    return true
  }

  #timeout(call: GuardedCall, timeoutMs: number): Error {
    const { name } = this.#options
    return call.began || call.sibling?.began
      ? governanceError(
          'GOVERNANCE_TIMEOUT',
          `${name}: it did not end within ${timeoutMs} ms (timeoutMs of the guard or of its rule)`,
        )
      : governanceError('GOVERNANCE_TIMEOUT', `${name}: the call was not admitted within ${timeoutMs} ms`, {
          outcome: 'not-executed',
        })
  }

  async #mock(key: string): Promise<Answer> {
    const mock = this.#options.mock!
    this.#counters.mocked++
    return mock.type === 'value' ? copyUnlessFrozen(mock.value) : await mock.call(key)
  }

  #usesFallback(error: unknown): boolean {
    const { fallbackWhen } = this.#options
    const answer = FALLBACK_WHEN.value(fallbackWhen, fallbackWhen(error))
    return answer && !isThenable(answer)
  }

  #isFailure(error: unknown): boolean {
    const { isFailure } = this.#options
    return IS_FAILURE.valueOr(true, isFailure, () => isFailure(error))
  }

  #emit(event: GuardEvent): void {
    callOrThrowLater(() => this.#options.on?.(event))
  }

  #now(): number {
    return this.#world.clock.monotonicMs()
  }
}

function started<Result>(
  fn: (context: RunContext) => Result | PromiseLike<Result>,
  context: RunContext,
): Promise<Awaited<Result>> {
  try {
    return Promise.resolve(fn(context))
  } catch (error) {
    return Promise.reject(error)
  }
}
