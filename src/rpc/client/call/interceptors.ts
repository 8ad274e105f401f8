import {
  checkKnownOptions,
  type FenbuError,
  invalidOption,
  isFenbuError,
  isNotExecuted,
  withOverallOutcome,
} from '../../../platform/base/index.ts'
import type { DependentCall } from '../../call-context.ts'
import type { OutcomeRules } from '../../chain-outcome.ts'
import { type CallResult, type ChainStep, InterceptorChain } from '../../interceptor-chain.ts'
import type { RpcWorld } from '../../world.ts'
import {
  CALL_OPTIONS,
  type ClientInterceptor,
  type OutgoingCall,
  type OutgoingCallChanges,
  resolveCallOptions,
} from '../options.ts'
import { ArgumentStreams } from './argument-streams.ts'
import { asCall, type Call, type StreamSource, sourceOf, suppressUnhandledRejection } from './call.ts'
import { isAStream, readerStopped } from './call-errors.ts'
import { type FixedArguments, fixArguments } from './fixed-arguments.ts'
import { InterceptedCancellation } from './intercepted-cancellation.ts'
import { InterceptorWait, InterceptorWaits } from './interceptor-wait.ts'
import { type CalledMethod, nameOf, timeoutMsOf } from './request.ts'

type Step = ChainStep<OutgoingCall, OutgoingCallChanges>

/** The client without its interceptors. */
interface PlainClient {
  encode(called: CalledMethod, args: readonly unknown[]): Uint8Array
  start(called: CalledMethod, args: FixedArguments): Call<unknown>
}

/** The options that an interceptor may pass to `next`. */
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
  readonly waits: InterceptorWaits

  constructor(world: RpcWorld, list: readonly ClientInterceptor[], client: PlainClient) {
    this.list = list
    this.client = client
    this.waits = new InterceptorWaits(world)
  }

  /** Starts a call. Each `next` of the last interceptor starts an inner call. */
  call(called: CalledMethod, args: readonly unknown[]): Call<unknown> {
    const call = new InterceptedCall(this, called)
    return asCall(call.run(args), call)
  }

  /** Fails the calls that wait for an interceptor and have no response. */
  close(reason: FenbuError): void {
    this.waits.close(reason)
  }
}

/**
 * One call, from its start to the result of the outermost interceptor.
 *
 * The interceptors may start any number of inner calls: none if they answer from a cache, several if they retry. An inner call
 * is an ordinary call of the client, with its own deadline and cancellation. This class gives the caller the same guarantees
 * for the time before, between and after the inner calls.
 */
class InterceptedCall implements StreamSource, DependentCall {
  /** Set once the outermost interceptor has returned a stream. */
  messages: AsyncIterator<unknown> | undefined
  readonly #client: PlainClient
  readonly #called: CalledMethod
  readonly #chain: InterceptorChain<OutgoingCall, OutgoingCallChanges>
  readonly #wait: InterceptorWait
  readonly #cancellation: InterceptedCancellation
  readonly #argumentStreams = new ArgumentStreams()
  readonly #innerCalls: StreamSource[] = []
  /** True once the caller iterates over the call. */
  #isReading = false
  /** Rejects the caller's promise. Set by `run`. */
  #reject: ((error: unknown) => void) | undefined

  constructor({ list, client, waits }: ClientInterceptors, called: CalledMethod) {
    this.#client = client
    this.#called = called
    this.#chain = new InterceptorChain(list, OUTCOME_RULES)
    this.#wait = new InterceptorWait(waits, this, called)
    this.#cancellation = new InterceptedCancellation(called.options.signal)
  }

  run(args: readonly unknown[]): Promise<unknown> {
    const promise = new Promise((resolve, reject) => {
      this.#reject = reject
      const fixed = this.#fix(this.#argumentStreams.ownUpload(args))
      const firstStep = this.#step(this.#called, fixed)

      const responded = (result: CallResult): void => {
        this.#wait.end()
        if (result.type === 'value') resolve(result.value)
        else if (!this.#cancellation.isAborted) {
          // A stream is read by iterating over the call. The rejection is for a caller that awaits it instead.
          this.messages = result.messages[Symbol.asyncIterator]()
          suppressUnhandledRejection(promise)
          reject(isAStream(this.#called))
        }
      }
      const failed = (error: unknown): void => {
        this.#wait.end()
        reject(error)
      }

      this.#cancellation.watch(this)
      this.#chain.run(firstStep, () => this.#release()).then(responded, failed)
      this.#wait.begin()
    })
    return promise
  }

  readingStarted(): void {
    this.#isReading = true
    for (const call of this.#innerCalls) call.readingStarted()
  }

  stop(): void {
    this.abort(readerStopped(this.#called))
    for (const call of this.#innerCalls) call.stop()
  }

  /** Fails the call without waiting for its interceptors. Inner calls follow the signal and the parent call themselves. */
  abort(reason: unknown): void {
    if (this.#cancellation.isAborted) return
    this.#cancellation.abort(reason)

    // An open stream reports the reason to its reader.
    if (this.messages !== undefined) return

    this.#wait.end()
    this.#reject?.(this.#chain.outcome.errorOfCall(reason))

    // The streams are closed after the inner calls have handled the same signal, so that their handlers see a cancellation.
    queueMicrotask(() => {
      this.#release()
      void this.#chain.close()
    })
  }

  #release(): void {
    this.#cancellation.unwatch(this)
    this.#argumentStreams.release()
  }

  /** Captures the arguments now, because the caller may change them while an interceptor waits. */
  #fix(args: readonly unknown[]): FixedArguments {
    this.#argumentStreams.watch(args)
    return fixArguments(args, (values) => this.#client.encode(this.#called, values))
  }

  /** The call as the next interceptor receives it. */
  #step(called: CalledMethod, args: FixedArguments): Step {
    const { target, method, options } = called
    const cancellation = this.#cancellation
    return {
      call: Object.freeze({
        service: target.service,
        group: target.group,
        method,
        args: args.copy,
        // All calls of a proxy share this record, so an interceptor must not change it.
        metadata: Object.freeze(options.metadata),
        get signal() {
          return cancellation.signal
        },
      }),
      with: (changes) => this.#changedStep(called, args, changes),
      run: () => this.#runInnerCall(called, args),
    }
  }

  /** Validates the changes that an interceptor has passed to `next`, and applies them. */
  #changedStep(called: CalledMethod, args: FixedArguments, changes: OutgoingCallChanges): Step {
    const where = `${nameOf(called)}: next`
    checkKnownOptions(where, changes, CHANGES)
    const { args: newArgs = args.copy, ...newOptions } = changes

    if (!Array.isArray(newArgs)) throw invalidOption(where, 'args', newArgs, 'an array of arguments')
    const fixed = newArgs === args.copy ? args : this.#fix(newArgs)

    const options = resolveCallOptions(where, newOptions, called.options)
    if (newOptions.timeoutMs !== undefined) this.#wait.changeLimit(options.timeoutMs)

    return this.#step({ ...called, options }, fixed)
  }

  async #runInnerCall(called: CalledMethod, args: FixedArguments): Promise<CallResult> {
    this.#cancellation.throwIfAborted()
    this.#wait.innerCallStarted()

    const call = this.#cancellation.underParent(() => this.#client.start(called, args))
    const source = sourceOf(call)
    if (source !== undefined) this.#innerCalls.push(source)
    if (this.#isReading) source?.readingStarted()

    try {
      const value = await call
      this.#wait.innerCallAnswered(timeoutMsOf(called))
      return { type: 'value', value }
    } catch (error) {
      // The promise of a call also rejects when its stream opens, which is not a failure.
      const isStream = source?.messages !== undefined && isFenbuError(error, 'RPC_IS_A_STREAM')
      if (!isStream) {
        this.#wait.innerCallFailed(timeoutMsOf(called))
        throw error
      }

      // An interceptor may read the stream before it returns, so this wait has the time limit of the stream.
      this.#wait.innerCallAnswered(called.options.streamTimeoutMs)
      return this.#chain.own(call)
    }
  }
}
