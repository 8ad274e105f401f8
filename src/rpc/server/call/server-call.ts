import { setMaxListeners } from 'node:events'
import type { Clock, FenbuError } from '../../../base/index.ts'
import type { AdaptiveConcurrency, LoadShedder } from '../../../governance/internal.ts'
import { inspected } from '../../../telemetry/index.ts'
import type { AmbientCall, DependentCall } from '../../call-context.ts'
import {
  type Deadline,
  IDEMPOTENCY_KEY,
  type Metadata,
  OK_CODE,
  type ProvidedMethod,
  type RemoteFailure,
  streamTimeoutMs,
  TIMEOUT_MS_MAX,
} from '../../core/index.ts'
import type { Admission } from '../../policy/admission.ts'
import type { ProviderSpan } from '../../telemetry/index.ts'
import { codeOf } from './failure.ts'
import { guardListeners } from './guarded-signal.ts'

/**
 * Who brought a call and takes its answer: `ended` and then, if that said true, `result`, `failure` or `refused`; or
 * `stream`, and `ended` when the stream has.
 */
export interface CallOwner {
  /** The deadline of the call has passed. */
  expire(call: ServerCall): void
  /** Its turn has come: its handler runs next. */
  starting(call: ServerCall): void
  /** The handler has ended, its place is free. True if someone still waits for the answer. */
  ended(call: ServerCall): boolean
  /** A value that cannot cross is told with `ServerCall.failed`, and to the caller. */
  result(call: ServerCall, handlerMicros: number, value: unknown): void
  failure(call: ServerCall, handlerMicros: number, failure: RemoteFailure): void
  /** Its turn did not come: no handler has seen it, and another instance may take it. */
  refused(call: ServerCall, refusal: FenbuError): void
  /** The handler answers with a stream; the owner ends the call with `Invoker.end`. */
  stream(call: ServerCall, source: AsyncIterable<unknown>): void
}

/** One call while the server handles it, whichever door it came through; the handler sees it as `currentCall()`. */
export class ServerCall implements AmbientCall, Deadline {
  dueMs = 0
  slot = -1
  previous: Deadline | undefined
  next: Deadline | undefined
  readonly attempt: number
  readonly idempotent: boolean
  readonly metadata: Metadata
  readonly principal: string | undefined
  readonly peer: string
  /** Of the call until a stream of it is open, then of the stream. */
  deadline: number
  args: readonly unknown[]
  readonly provided: ProvidedMethod
  readonly owner: CallOwner
  /** When its bytes arrived, monotonic ms. */
  readonly arrivedMs: number
  ended = false
  /** It is answered with a stream. */
  streaming = false
  span: ProviderSpan | undefined
  /** The handler has answered, or has begun to with a stream: what it says afterwards counts no more. */
  answered = false
  /** Of its arguments, while they count. */
  argumentBytes = 0
  /** How it ended, or will as far as is known. */
  code: string = OK_CODE
  /** What governance has given to it, and takes back. */
  governed = false
  adaptive: AdaptiveConcurrency | undefined
  shedder: LoadShedder | undefined
  admission: Admission | undefined
  /** Its turn has not come; and its handler could run if it had. */
  waits = false
  ready = false
  /** Its handler was called, and will end it. */
  running = false
  readonly #clock: Clock
  #abortReason: unknown
  #aborted = false
  #controller: AbortController | undefined
  #dependents: Set<DependentCall> | undefined

  constructor(
    clock: Clock,
    provided: ProvidedMethod,
    args: readonly unknown[],
    idempotent: boolean,
    attempt: number,
    metadata: Metadata,
    arrivedMs: number,
    timeoutMs: number,
    peer: string,
    principal: string | undefined,
    owner: CallOwner,
  ) {
    this.#clock = clock
    this.provided = provided
    this.args = args
    this.idempotent = idempotent
    this.attempt = attempt
    this.metadata = metadata
    this.arrivedMs = arrivedMs
    this.deadline = arrivedMs + Math.min(timeoutMs, TIMEOUT_MS_MAX)
    this.peer = peer
    this.principal = principal
    this.owner = owner
  }

  get service(): string {
    return this.provided.service.service
  }

  get group(): string {
    return this.provided.service.group
  }

  get version(): string {
    return this.provided.service.version
  }

  get method(): string {
    return this.provided.name
  }

  get idempotencyKey(): string | undefined {
    return this.metadata[IDEMPOTENCY_KEY]
  }

  /** Made when a handler asks: most never do, and a signal costs more than the rest of a call. */
  get signal(): AbortSignal {
    this.#controller ??= this.#makeController()
    return this.#controller.signal
  }

  #makeController(): AbortController {
    const controller = new AbortController()
    // It lives as long as the call: a handler may well hand it to more than ten others.
    setMaxListeners(0, controller.signal)
    guardListeners(controller.signal, (error) => this.#listenerFailed(error))
    if (this.#aborted) controller.abort(this.#abortReason)
    return controller
  }

  #listenerFailed(error: unknown): void {
    process.emitWarning(`${this.service}.${this.method}: a listener of its signal failed`, {
      type: 'FenbuHandlerFailure',
      detail: inspected(error),
    })
  }

  get aborted(): boolean {
    return this.#aborted
  }

  /** A stream of this call is open: from now on its life is bounded, not the time to the answer. */
  opened(nowMs: number): void {
    this.deadline = nowMs + streamTimeoutMs(this.metadata)
  }

  /** Its handler failed, or its stream. One that was aborted ends with the reason for that. */
  failed(error: unknown): void {
    if (this.#aborted) return
    this.code = codeOf(error)
    this.span?.failed(error)
  }

  /** Since its bytes arrived, for the caller. */
  elapsedMicros(nowMs: number = this.#clock.monotonicMs()): number {
    return Math.min(0xffff_ffff, Math.round((nowMs - this.arrivedMs) * 1000))
  }

  remainingMs(): number {
    return Math.max(0, this.deadline - this.#clock.monotonicMs())
  }

  /** Ends what the handler waits for; its result will be dropped. */
  abort(reason: FenbuError): void {
    if (this.#aborted) return
    this.#aborted = true
    // What it has failed with before is what its caller was told.
    if (this.code === OK_CODE) {
      this.code = reason.code
      this.span?.failed(reason)
    }
    this.#abortReason = reason
    const dependents = [...(this.#dependents ?? [])]
    this.#dependents = undefined
    for (const dependent of dependents) dependent.abort(reason)
    this.#controller?.abort(reason)
  }

  attach(call: DependentCall): void {
    if (this.#aborted) {
      call.abort(this.#abortReason)
      return
    }
    this.#dependents ??= new Set()
    this.#dependents.add(call)
  }

  detach(call: DependentCall): void {
    this.#dependents?.delete(call)
  }
}
