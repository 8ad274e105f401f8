import { checkKnownOptions, invalidOption, isFenbuError, onAbort } from '../../../base/index.ts'
import { type CallResult, type ChainStep, InterceptorChain } from '../../interceptor-chain.ts'
import { currentScope, OwnedStream } from '../../transport/owned-stream.ts'
import { destroyStreamsIn } from '../../transport/stream-kinds.ts'
import {
  CALL_OPTIONS,
  type ClientInterceptor,
  type OutgoingCall,
  type OutgoingCallChanges,
  resolveCallOptions,
} from '../options.ts'
import { asCall, type Call, type StreamSource, sourceOf, suppressUnhandledRejection } from './call.ts'
import { isAStream, readerStopped } from './call-errors.ts'
import { type CalledMethod, nameOf } from './request.ts'
import { uploadOf } from './upload.ts'

type Step = ChainStep<OutgoingCall, OutgoingCallChanges>

/** Starts a call without interceptors. */
type StartCall = (called: CalledMethod, args: readonly unknown[]) => Call<unknown>

const CHANGES: readonly string[] = [...CALL_OPTIONS.filter((name) => name !== 'signal'), 'args']

/** Starts a call through the interceptors of its client. Each `next` of the last one starts a call of its own. */
export function interceptedCall(
  interceptors: readonly ClientInterceptor[],
  start: StartCall,
  called: CalledMethod,
  args: readonly unknown[],
): Call<unknown> {
  const call = new InterceptedCall(interceptors, start, called)
  return asCall(call.run(args), call)
}

class InterceptedCall implements StreamSource {
  messages: AsyncIterator<unknown> | undefined
  readonly #chain: InterceptorChain<OutgoingCall, OutgoingCallChanges>
  readonly #start: StartCall
  readonly #called: CalledMethod
  /** The calls that the interceptors have started. */
  readonly #started: StreamSource[] = []
  #upload: OwnedStream | undefined
  #reject: (error: unknown) => void = () => {}
  #aborted: { readonly reason: unknown } | undefined
  #reading = false

  constructor(interceptors: readonly ClientInterceptor[], start: StartCall, called: CalledMethod) {
    this.#chain = new InterceptorChain(interceptors)
    this.#start = start
    this.#called = called
  }

  run(args: readonly unknown[]): Promise<unknown> {
    const promise = new Promise((resolve, reject) => {
      this.#reject = reject
      const step = this.#step(this.#called, this.#ownUpload(args))
      // Started calls follow the signal themselves. This ends the wait for an interceptor.
      const removeListener = onAbort(this.#called.options.signal, (reason) => this.#abort(reason))
      const responded = (result: CallResult): void => {
        removeListener()
        if (result.type === 'value') resolve(result.value)
        else if (this.#aborted === undefined) {
          this.messages = result.messages[Symbol.asyncIterator]()
          suppressUnhandledRejection(promise)
          reject(isAStream(this.#called))
        }
      }
      const failed = (error: unknown): void => {
        removeListener()
        if (this.#started.length === 0) destroyStreamsIn(step.call.args)
        reject(error)
      }
      this.#chain.run(step, () => this.#upload?.release()).then(responded, failed)
    })
    return promise
  }

  readingStarted(): void {
    this.#reading = true
    for (const call of this.#started) call.readingStarted()
  }

  stop(): void {
    this.#abort(readerStopped(this.#called))
    for (const call of this.#started) call.stop()
  }

  #abort(reason: unknown): void {
    this.#aborted ??= { reason }
    this.#reject(reason)
    // After the started calls have handled the same signal, so that their handlers see a cancellation.
    queueMicrotask(() => {
      this.#upload?.release()
      void this.#chain.close()
    })
  }

  /** An upload can fail while an interceptor waits, so it is owned before the first one runs. */
  #ownUpload(args: readonly unknown[]): readonly unknown[] {
    const source = uploadOf(args)
    if (source === undefined || source instanceof OwnedStream) return args
    this.#upload = new OwnedStream(source, currentScope())
    return [...args.slice(0, -1), this.#upload]
  }

  #step(called: CalledMethod, args: readonly unknown[]): Step {
    const { target, method, options } = called
    const { metadata, signal } = options
    return {
      call: { service: target.service, group: target.group, method, args, metadata, signal },
      with: (changes) => {
        const where = `${nameOf(called)}: next`
        checkKnownOptions(where, changes, CHANGES)
        const { args: changed = args, ...given } = changes
        if (!Array.isArray(changed)) throw invalidOption(where, 'args', changed, 'an array of arguments')
        return this.#step({ ...called, options: resolveCallOptions(where, given, options) }, changed)
      },
      run: () => this.#send(called, args),
    }
  }

  async #send(called: CalledMethod, args: readonly unknown[]): Promise<CallResult> {
    if (this.#aborted !== undefined) throw this.#aborted.reason
    const call = this.#start(called, args)
    const source = sourceOf(call)
    if (source !== undefined) this.#started.push(source)
    if (this.#reading) source?.readingStarted()
    try {
      return { type: 'value', value: await call }
    } catch (error) {
      if (source?.messages === undefined || !isFenbuError(error, 'RPC_IS_A_STREAM')) throw error
      return this.#chain.own(call)
    }
  }
}
