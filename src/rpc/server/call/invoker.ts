import { type Clock, isFenbuError } from '../../../base/index.ts'
import { runInCall } from '../../call-context.ts'
import { type RemoteFailure, rpcError } from '../../core/index.ts'
import { DeadlineTimer } from '../../deadline-timer.ts'
import { type ProviderSpans, providerSpans } from '../../telemetry/index.ts'
import type { RpcWorld } from '../../world.ts'
import { type Authorize, checkAuthorized } from '../auth/authorization.ts'
import type { ResolvedServerLimits } from '../limits.ts'
import type { ProviderGovernance } from '../provider-governance.ts'
import { failureForCaller, type HandlerFailure } from './failure.ts'
import type { ServerCall } from './server-call.ts'
import { isAsyncIterable, isThenable } from './thenable.ts'

/**
 * The calls of one process, whichever door they came through: admitted within the bounds, begun with their deadline,
 * run as the current call, and ended once. A door calls `admit`, `begin`, `invoke` in this order, and hears of the
 * answer as the `owner` of its call.
 */
export class Invoker {
  readonly #clock: Clock
  readonly #limits: ResolvedServerLimits
  readonly #report: (failure: HandlerFailure) => void
  readonly #authorize: Authorize | undefined
  readonly #deadlines: DeadlineTimer<ServerCall>
  readonly #refusals = new Map<string, number>()
  readonly #governance: ProviderGovernance
  readonly #spans: ProviderSpans | undefined = providerSpans()
  #inFlight = 0
  #streams = 0
  #argumentBytes = 0
  #draining = false
  #onIdle: (() => void) | undefined

  constructor(
    world: RpcWorld,
    limits: ResolvedServerLimits,
    governance: ProviderGovernance,
    report: (failure: HandlerFailure) => void,
    authorize: Authorize | undefined,
  ) {
    this.#clock = world.clock
    this.#governance = governance
    this.#limits = limits
    this.#authorize = authorize
    this.#report = report
    this.#deadlines = new DeadlineTimer(world, (call) => this.#due(call))
  }

  /** Calls whose handlers have not ended. */
  get inFlight(): number {
    return this.#inFlight
  }

  /** Of these, those that answer with a stream. */
  get streams(): number {
    return this.#streams
  }

  get draining(): boolean {
    return this.#draining
  }

  /** From now on nothing is admitted. */
  drain(): void {
    this.#draining = true
  }

  /** Resolves when no call is in flight. Supports one waiter. */
  idle(): Promise<void> {
    return new Promise((resolve) => {
      if (this.#inFlight === 0) resolve()
      else this.#onIdle = resolve
    })
  }

  /** What can be said before a call is looked at. Throws `RPC_DRAINING`, `RPC_OVERLOADED`. */
  admit(isExemptFromDrain = false): void {
    if (this.#draining && !isExemptFromDrain) throw rpcError('RPC_DRAINING', 'this server is about to stop')
    const { maxInFlightTotal } = this.#limits
    if (this.#inFlight >= maxInFlightTotal)
      throw rpcError(
        'RPC_OVERLOADED',
        `${this.#inFlight} calls in flight; maxInFlightTotal is ${maxInFlightTotal}`,
      )
  }

  /** A call was refused before it began. */
  refused(code: string): void {
    this.#refusals.set(code, (this.#refusals.get(code) ?? 0) + 1)
  }

  /** Calls that were refused before they began, by code. */
  get refusals(): ReadonlyMap<string, number> {
    return this.#refusals
  }

  /**
   * The head of the call is known, its arguments are not decoded: from here on it has a place and a deadline. Throws
   * `RPC_UNAUTHORIZED` or a `GovernanceRefusal`: then it was not begun. `active`: what is active now in the eyes of
   * those who record belongs to this call.
   */
  begin(call: ServerCall, active: boolean = false): void {
    if (this.#authorize !== undefined) checkAuthorized(this.#authorize, call)
    this.#governance.start(call, this.#admitted)
    this.#inFlight++
    if (this.#spans !== undefined)
      call.span = this.#spans.start(
        call,
        this.#clock.wallMs() - (this.#clock.monotonicMs() - call.arrivedMs),
        active,
      )
    this.#deadlines.add(call, Math.min(call.deadline, call.admission?.dueMs ?? call.deadline))
  }

  /**
   * The arguments of a call are there and about to be decoded; they count until it has ended. Throws `RPC_OVERLOADED`.
   */
  hold(call: ServerCall, bytes: number): void {
    const { maxArgumentBytesTotal } = this.#limits
    if (this.#argumentBytes + bytes > maxArgumentBytesTotal)
      throw rpcError(
        'RPC_OVERLOADED',
        `calls in flight hold arguments of ${this.#argumentBytes} bytes, this one has ${bytes} more; maxArgumentBytesTotal is ${maxArgumentBytesTotal}`,
      )
    call.argumentBytes = bytes
    this.#argumentBytes += bytes
  }

  /** The call is due at another time than it was, monotonic ms. */
  due(call: ServerCall, atMs: number): void {
    this.#deadlines.remove(call)
    if (!call.ended && !call.aborted) this.#deadlines.add(call, atMs)
  }

  /** Runs the handler. Nothing that it returns or throws escapes: other calls of the same turn still have to start. */
  invoke(call: ServerCall): void {
    if (call.waits) {
      call.ready = true
      return
    }
    call.running = true
    call.owner.starting(call)
    let result: unknown
    let later = false
    try {
      result = runInCall(call, runHandler)
      later = isThenable(result)
      if (later)
        (result as PromiseLike<unknown>).then(
          (value) => this.#succeeded(call, value),
          (error: unknown) => this.#rejected(call, result, error),
        )
    } catch (error) {
      this.#failed(call, error)
      return
    }
    if (!later) this.#succeeded(call, result)
  }

  /**
   * The handler has ended, or never will run. `answer`: what is said to whoever still waits for it, and may change the
   * code under which the call is counted.
   */
  end(call: ServerCall, answer?: (micros: number) => void): void {
    const nowMs = this.#clock.monotonicMs()
    const micros = call.elapsedMicros(nowMs)
    if (this.#free(call, nowMs)) answer?.(micros)
    record(call, micros)
  }

  /** What the call held is there for others. True if someone waits for its answer. */
  #free(call: ServerCall, nowMs: number): boolean {
    call.ended = true
    if (--this.#inFlight === 0) this.#onIdle?.()
    if (call.streaming) this.#streams--
    this.#argumentBytes -= call.argumentBytes
    this.#deadlines.remove(call)
    this.#governance.end(call, nowMs)
    return call.owner.ended(call)
  }

  /** How an error of the call's handler crosses to the caller; what must not is reported here. */
  failureOf(call: ServerCall, error: unknown): RemoteFailure {
    return failureForCaller(error, call.service, call.method, this.#report)
  }

  /** A moment that the call waited for has come: its turn, or its deadline. */
  #due(call: ServerCall): void {
    // By what another one did that was due at the same moment.
    if (call.ended) return
    const nowMs = this.#clock.monotonicMs()
    if (call.waits && nowMs < call.deadline) this.#checkAdmission(call, nowMs)
    else call.owner.expire(call)
  }

  #checkAdmission(call: ServerCall, nowMs: number): void {
    try {
      if (call.admission!.due(nowMs)) this.#admitted(call)
      else this.#deadlines.add(call, Math.min(call.deadline, call.admission!.dueMs))
    } catch (refusal) {
      if (!isFenbuError(refusal)) throw refusal
      call.waits = false
      call.code = refusal.code
      this.#governance.refused(call, nowMs, refusal)
      this.end(call, () => call.owner.refused(call, refusal))
    }
  }

  readonly #admitted = (call: ServerCall): void => {
    call.waits = false
    if (call.ended) return
    this.due(call, call.deadline)
    if (call.ready) this.invoke(call)
  }

  /** A handler that returns a call of its own returns what that one answers, which may be a stream. */
  #rejected(call: ServerCall, result: unknown, error: unknown): void {
    if (looksLikeStream(result) && isFenbuError(error, 'RPC_IS_A_STREAM')) this.#succeeded(call, result)
    else this.#failed(call, error)
  }

  #succeeded(call: ServerCall, value: unknown): void {
    if (call.ended || call.answered) return
    call.answered = true
    if (looksLikeStream(value)) {
      this.#answerStream(call, value)
      return
    }
    // As `end` does, without a function for each call.
    const nowMs = this.#clock.monotonicMs()
    const micros = call.elapsedMicros(nowMs)
    if (this.#free(call, nowMs)) call.owner.result(call, micros, value)
    record(call, micros)
  }

  #answerStream(call: ServerCall, source: AsyncIterable<unknown>): void {
    // How long a stream lives says nothing of how fast its method answers.
    this.#governance.end(call, this.#clock.monotonicMs())
    call.streaming = true
    this.#streams++
    call.owner.stream(call, source)
  }

  #failed(call: ServerCall, error: unknown): void {
    if (call.ended || call.answered) return
    call.answered = true
    call.failed(error)
    // What its handler waited for ended with the time of the call: that is no answer, and the caller says so itself.
    if (this.#clock.monotonicMs() >= call.deadline) call.owner.expire(call)
    this.end(call, (micros) => call.owner.failure(call, micros, this.failureOf(call, error)))
  }
}

/** When its caller has been answered, which says what the call is counted as. */
function record(call: ServerCall, micros: number): void {
  call.provided.statistics.ended(call.code, micros)
  call.span?.ended(call.code, micros / 1000)
}

function runHandler(call: ServerCall): unknown {
  return call.provided.run(...call.args)
}

/** A result that throws when it is looked at is none; encoding it says so. */
function looksLikeStream(value: unknown): value is AsyncIterable<unknown> {
  try {
    return isAsyncIterable(value)
  } catch {
    return false
  }
}
