import { AsyncContext } from '../../../platform/async-context/index.ts'
import {
  checkKnownOptions,
  errorMessage,
  FenbuError,
  invalidOption,
  isFenbuError,
  isThenable,
} from '../../../platform/base/index.ts'
import { backInCall, type CurrentCall } from '../../call-context.ts'
import type { OutcomeRules } from '../../chain-outcome.ts'
import { declarationOf, declaredOutcome, RemoteError } from '../../core/index.ts'
import {
  type CallResult,
  type ChainStep,
  type Interceptor,
  InterceptorChain,
} from '../../interceptor-chain.ts'
import { publicFailureOf } from '../../public-failure.ts'
import { alreadyRead, isReadOnce } from '../../transport/stream-kinds.ts'
import { StreamReader } from '../../transport/stream-reader.ts'
import { isAsyncIterable } from './async-iterable.ts'
import type { ServerCall } from './server-call.ts'

/** A call as a provider's interceptor receives it. */
export interface IncomingCall extends CurrentCall {
  /** The decoded arguments, before validation. An upload is the last one. */
  readonly args: readonly unknown[]
}

/** The changes that a provider's interceptor can pass to `next`. */
export interface IncomingCallChanges {
  /** Replaces the arguments of the call. */
  readonly args?: readonly unknown[]
}

/**
 * Runs around every handler, on every transport: after authorization and admission, and before validation. It also runs
 * for the replay of an idempotency key, which it can refuse. An error that it throws is treated like one of the handler, but
 * once the handler has run, only `declareOutcome` makes it `not-executed`. The handler and its stream run in the async context
 * in which `next` is called.
 */
export type ProviderInterceptor = Interceptor<IncomingCall, IncomingCallChanges>

type Chain = InterceptorChain<IncomingCall, IncomingCallChanges>

/** A function between the last interceptor and the handler, which `run` calls with these arguments. */
export type AroundHandler = (args: readonly unknown[], run: () => Promise<CallResult>) => Promise<CallResult>

/** On a provider, an error has the outcome that was declared for it, and not that of the operation that it came from. */
const OUTCOME_RULES: OutcomeRules = {
  isNotExecuted: (error) => isFenbuError(error) && declaredOutcome(error) === 'not-executed',
  withUnknownOutcome(cause) {
    const failure = publicFailureOf(cause)
    if (failure !== undefined) return new RemoteError({ ...failure, outcome: 'unknown' }, { cause })

    // A `RemoteError` would make the message public.
    return new FenbuError((cause as FenbuError).code, 'unknown', errorMessage(cause), { cause })
  },
  declarationOf,
}

/** Runs a call through the interceptors and its handler. Resolves with the value or the stream. */
export async function runIntercepted(
  interceptors: readonly ProviderInterceptor[],
  call: ServerCall,
  around: AroundHandler = (_args, run) => run(),
): Promise<unknown> {
  const chain: Chain = new InterceptorChain(interceptors, OUTCOME_RULES)
  const upload = call.args.at(-1)
  const checkUpload = upload instanceof StreamReader ? rereadCheck(upload) : undefined

  const stepOf = (args: readonly unknown[]): ChainStep<IncomingCall, IncomingCallChanges> => ({
    call: describeCall(call, args),
    entered() {
      // So that `onHandlerFailure` sees the stores of the interceptors.
      call.context = AsyncContext.current()
    },
    with(changes) {
      checkKnownOptions('next', changes, ['args'])
      const { args: changed = args } = changes
      if (!Array.isArray(changed)) throw invalidOption('next', 'args', changed, 'an array of arguments')
      return stepOf(changed)
    },
    run() {
      // The caller may have cancelled while an interceptor was waiting.
      if (call.aborted) call.signal.throwIfAborted()
      checkUpload?.(args.at(-1))
      return around(args, () => backInCall(call, () => handlerResult(call, args, chain)))
    },
  })

  const result = await chain.run(stepOf(call.args))
  return result.type === 'stream' ? result.messages : result.value
}

/**
 * Returns the check before each run of a handler with an upload. `given` is the upload as that run receives it, which an
 * interceptor may have wrapped. A later run must not take what an earlier one has left for the whole upload.
 */
function rereadCheck(upload: StreamReader): (given: unknown) => void {
  const earlier: unknown[] = []
  return (given) => {
    if (earlier.length > 0 && upload.wasRead) {
      // An interceptor may pass a new stream of the messages that it has kept, but not a new wrapper of the upload.
      upload.seal()
      if (earlier.includes(given) && isAsyncIterable(given) && isReadOnce(given)) throw alreadyRead()
    }
    earlier.push(given)
  }
}

/** Runs the handler. `owner` takes over its stream at once, before the stream can emit an error. */
export async function handlerResult(
  call: ServerCall,
  args: readonly unknown[],
  owner: Pick<Chain, 'own'>,
): Promise<CallResult> {
  let result = call.provided.run(...args)
  try {
    if (isThenable(result)) result = await result
  } catch (error) {
    // The handler returned another service's call, which may have turned out to be a stream.
    if (!isAsyncIterable(result) || !isFenbuError(error, 'RPC_IS_A_STREAM')) throw error
  }
  return isAsyncIterable(result) ? owner.own(result) : { type: 'value', value: result }
}

/** Returns the call as application code receives it. */
export function describeCall(call: ServerCall, args: readonly unknown[]): IncomingCall {
  const { service, method, group, version, attempt, idempotent, metadata, idempotencyKey, principal, peer } =
    call
  return Object.freeze({
    service,
    method,
    group,
    version,
    attempt,
    idempotent,
    metadata: Object.freeze(Object.setPrototypeOf({ ...metadata }, null)),
    idempotencyKey,
    principal,
    peer,
    args,
    get signal() {
      return call.signal
    },
    get drainSignal() {
      return call.drainSignal
    },
    get deadline() {
      return call.deadline
    },
    remainingMs: () => call.remainingMs(),
  })
}
