import {
  checkKnownOptions,
  type FenbuError,
  invalidOption,
  isFenbuError,
  isNotExecuted,
  withOverallOutcome,
} from '../../../platform/base/index.ts'
import { ambientCall, asCurrentCall, type DependentCall, outsideCalls } from '../../call-context.ts'
import type { OutcomeRules } from '../../chain-outcome.ts'
import type { Deadline } from '../../core/index.ts'
import { DeadlineTimer } from '../../deadline-timer.ts'
import { type CallResult, type ChainStep, InterceptorChain } from '../../interceptor-chain.ts'
import { OwnedStream } from '../../transport/owned-stream.ts'
import { destroyStreamsIn, watchStreamsIn } from '../../transport/stream-kinds.ts'
import type { RpcWorld } from '../../world.ts'
import {
  CALL_OPTIONS,
  type ClientInterceptor,
  type OutgoingCall,
  type OutgoingCallChanges,
  resolveCallOptions,
} from '../options.ts'
import { unwatchSignal, watchSignal } from './abort-watch.ts'
import { asCall, type Call, type StreamSource, sourceOf, suppressUnhandledRejection } from './call.ts'
import { interceptorTimedOut, isAStream, readerStopped } from './call-errors.ts'
import { type FixedArguments, fixArguments } from './fixed-arguments.ts'
import { type CalledMethod, nameOf, timeoutMsOf } from './request.ts'
import { uploadOf } from './upload.ts'

type Step = ChainStep<OutgoingCall, OutgoingCallChanges>

/** The client without its interceptors. */
interface PlainClient {
  encode(called: CalledMethod, args: readonly unknown[]): Uint8Array
  start(called: CalledMethod, args: FixedArguments): Call<unknown>
}

const CHANGES: readonly string[] = [...CALL_OPTIONS.filter((name) => name !== 'signal'), 'args']

/** A client's interceptor cannot undo a call, so none of its declarations counts. */
const OUTCOME_RULES: OutcomeRules = {
  isNotExecuted,
  withUnknownOutcome: (error) => withOverallOutcome(error, true),
  declarationOf: () => undefined,
}

/** The interceptors of a client, and the calls that are passing through them. */
export class ClientInterceptors {
  readonly list: readonly ClientInterceptor[]
  readonly client: PlainClient
  readonly clock: RpcWorld['clock']
  readonly deadlines: DeadlineTimer<InterceptedCall>
  /** The calls that wait for an interceptor and have no response. */
  readonly queued: Set<InterceptedCall> = new Set()

  constructor(world: RpcWorld, list: readonly ClientInterceptor[], client: PlainClient) {
    this.list = list
    this.client = client
    this.clock = world.clock
    this.deadlines = new DeadlineTimer(world, (call) => call.timeOut())
  }

  /** Starts a call. Each `next` of the last interceptor starts a call of its own. */
  call(called: CalledMethod, args: readonly unknown[]): Call<unknown> {
    const call = new InterceptedCall(this, called)
    return asCall(call.run(args), call)
  }

  /** Fails the queued calls. */
  close(reason: FenbuError): void {
    for (const call of this.queued) call.abort(reason)
  }
}

/**
 * One call from its start to the result of the outermost interceptor. A started call has its own deadline. While none is
 * pending, the call waits for an interceptor, and each such wait has the call's timeout.
 */
class InterceptedCall implements StreamSource, DependentCall, Deadline {
  dueMs = 0
  slot = -1
  previous: Deadline | undefined
  next: Deadline | undefined
  messages: AsyncIterator<unknown> | undefined
  readonly #owner: ClientInterceptors
  readonly #chain: InterceptorChain<OutgoingCall, OutgoingCallChanges>
  readonly #called: CalledMethod
  readonly #ambient = ambientCall()
  /** The calls that the interceptors have started. */
  readonly #started: StreamSource[] = []
  /** The Node and web streams within the arguments. */
  readonly #streams: object[] = []
  #upload: OwnedStream | undefined
  #reject: (error: unknown) => void = () => {}
  #aborted: { readonly reason: unknown } | undefined
  #controller: AbortController | undefined
  #reading = false
  #settled = false
  /** Number of started calls without a response. */
  #pending = 0
  /** Start and limit of the current wait, in ms. */
  #waitStartMs: number
  #waitMs: number

  constructor(owner: ClientInterceptors, called: CalledMethod) {
    this.#owner = owner
    this.#chain = new InterceptorChain(owner.list, OUTCOME_RULES)
    this.#called = called
    this.#waitStartMs = owner.clock.monotonicMs()
    this.#waitMs = timeoutMsOf(called)
  }

  run(args: readonly unknown[]): Promise<unknown> {
    const promise = new Promise((resolve, reject) => {
      this.#reject = reject
      const step = this.#step(this.#called, this.#fix(this.#ownUpload(args)))
      const responded = (result: CallResult): void => {
        this.#settle()
        if (result.type === 'value') resolve(result.value)
        else if (this.#aborted === undefined) {
          this.messages = result.messages[Symbol.asyncIterator]()
          suppressUnhandledRejection(promise)
          reject(isAStream(this.#called))
        }
      }
      const failed = (error: unknown): void => {
        this.#settle()
        reject(error)
      }
      this.#followCancellation()
      this.#chain.run(step, () => this.#release()).then(responded, failed)
      this.#wait(true)
    })
    return promise
  }

  readingStarted(): void {
    this.#reading = true
    for (const call of this.#started) call.readingStarted()
  }

  stop(): void {
    this.abort(readerStopped(this.#called))
    for (const call of this.#started) call.stop()
  }

  /** Ends the wait for an interceptor. Started calls follow the signal and the parent call themselves. */
  abort(reason: unknown): void {
    if (this.#aborted !== undefined) return
    this.#aborted = { reason }
    this.#controller?.abort(reason)
    // An open stream reports the reason to its reader.
    if (this.messages !== undefined) return
    this.#settle()
    this.#reject(this.#chain.outcome.errorOfCall(reason))
    // After the started calls have handled the same signal, so that their handlers see a cancellation.
    queueMicrotask(() => {
      this.#release()
      void this.#chain.close()
    })
  }

  timeOut(): void {
    if (!this.#settled && this.#pending === 0) this.abort(interceptorTimedOut(this.#called, this.#waitMs))
  }

  #followCancellation(): void {
    const { signal } = this.#called.options
    if (signal?.aborted) this.abort(signal.reason)
    else if (signal !== undefined) watchSignal(signal, this)
    if (this.#ambient?.ended === false) this.#ambient.attach(this)
  }

  /** Created on first use, because a signal costs more than the rest of a call. */
  #signal(): AbortSignal {
    this.#controller ??= new AbortController()
    if (this.#aborted !== undefined) this.#controller.abort(this.#aborted.reason)
    return this.#controller.signal
  }

  /** Sets the timer if only an interceptor can continue the call. Closing the client fails it if `isQueued`. */
  #wait(isQueued: boolean): void {
    if (this.#settled || this.#pending > 0) return
    this.#owner.deadlines.remove(this)
    this.#owner.deadlines.add(this, this.#waitStartMs + this.#waitMs)
    if (isQueued) this.#owner.queued.add(this)
  }

  #endWait(): void {
    this.#owner.deadlines.remove(this)
    this.#owner.queued.delete(this)
  }

  #settle(): void {
    this.#settled = true
    this.#endWait()
  }

  #release(): void {
    const { signal } = this.#called.options
    if (signal !== undefined) unwatchSignal(signal, this)
    this.#ambient?.detach(this)
    this.#upload?.release()
    for (const stream of this.#streams.splice(0)) destroyStreamsIn(stream)
  }

  /** An upload can fail while an interceptor waits, so it is owned before the first one runs. */
  #ownUpload(args: readonly unknown[]): readonly unknown[] {
    const source = uploadOf(args)
    if (source === undefined || source instanceof OwnedStream) return args
    this.#upload = OwnedStream.ofUpload(source)
    return [...args.slice(0, -1), this.#upload]
  }

  #fix(args: readonly unknown[]): FixedArguments {
    this.#streams.push(...watchStreamsIn(args))
    return fixArguments(args, (values) => this.#owner.client.encode(this.#called, values))
  }

  #step(called: CalledMethod, args: FixedArguments): Step {
    const { target, method, options } = called
    const signal = (): AbortSignal => this.#signal()
    return {
      call: Object.freeze({
        service: target.service,
        group: target.group,
        method,
        args: args.copy,
        // All calls of a proxy share this record.
        metadata: Object.freeze(options.metadata),
        get signal() {
          return signal()
        },
      }),
      with: (changes) => this.#changed(called, args, changes),
      run: () => this.#send(called, args),
    }
  }

  #changed(called: CalledMethod, args: FixedArguments, changes: OutgoingCallChanges): Step {
    const where = `${nameOf(called)}: next`
    checkKnownOptions(where, changes, CHANGES)
    const { args: changed = args.copy, ...given } = changes
    if (!Array.isArray(changed)) throw invalidOption(where, 'args', changed, 'an array of arguments')
    const fixed = changed === args.copy ? args : this.#fix(changed)
    const options = resolveCallOptions(where, given, called.options)
    if (given.timeoutMs !== undefined) {
      this.#waitMs = options.timeoutMs
      this.#wait(false)
    }
    return this.#step({ ...called, options }, fixed)
  }

  async #send(called: CalledMethod, args: FixedArguments): Promise<CallResult> {
    if (this.#aborted !== undefined) throw this.#aborted.reason
    this.#pending++
    this.#endWait()
    const call = this.#asChild(() => this.#owner.client.start(called, args))
    const source = sourceOf(call)
    if (source !== undefined) this.#started.push(source)
    if (this.#reading) source?.readingStarted()
    try {
      const value = await call
      this.#responded(timeoutMsOf(called))
      return { type: 'value', value }
    } catch (error) {
      if (source?.messages === undefined || !isFenbuError(error, 'RPC_IS_A_STREAM')) {
        this.#responded(timeoutMsOf(called), true)
        throw error
      }
      // An interceptor may read the stream before it returns.
      this.#responded(called.options.streamTimeoutMs)
      return this.#chain.own(call)
    }
  }

  /** A started call has its response or error, and the next wait begins. */
  #responded(waitMs: number, hasFailed = false): void {
    this.#pending--
    this.#waitStartMs = this.#owner.clock.monotonicMs()
    this.#waitMs = waitMs
    this.#wait(hasFailed)
  }

  /** An interceptor may call `next` from a queue, in another request's context. The call keeps its own parent. */
  #asChild<Result>(start: () => Result): Result {
    const ambient = this.#ambient
    if (ambientCall() === ambient) return start()
    return ambient === undefined ? outsideCalls(start) : asCurrentCall(ambient, start)
  }
}
