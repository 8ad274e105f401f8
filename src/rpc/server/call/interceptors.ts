import { AsyncContext } from '../../../async-context/index.ts'
import { checkKnownOptions, invalidOption, isFenbuError } from '../../../base/index.ts'
import type { CurrentCall } from '../../call-context.ts'
import { BUILT_IN_PREFIX } from '../../core/index.ts'
import {
  type CallResult,
  type ChainStep,
  type Interceptor,
  InterceptorChain,
} from '../../interceptor-chain.ts'
import type { ServerCall } from './server-call.ts'
import { isAsyncIterable, isThenable } from './thenable.ts'

/** A call as a provider's interceptor receives it. */
export interface IncomingCall extends CurrentCall {
  /** The decoded arguments, before validation. An upload is the last one. */
  readonly args: readonly unknown[]
}

/** The changes that a provider's interceptor can pass to `next`. */
export interface IncomingCallChanges {
  readonly args?: readonly unknown[]
}

/**
 * Runs around every handler, on every transport: after authorization and admission, and before deduplication and
 * validation. An error that it throws is treated like one of the handler. The handler and its stream run in the async
 * context in which `next` is called.
 */
export type ProviderInterceptor = Interceptor<IncomingCall, IncomingCallChanges>

type Chain = InterceptorChain<IncomingCall, IncomingCallChanges>

/** Returns the function that runs a call's handler. Built-in services bypass the interceptors, as health checks carry no user. */
export function handlerRunner(interceptors: readonly ProviderInterceptor[]): (call: ServerCall) => unknown {
  if (interceptors.length === 0) return runHandler
  return (call) =>
    call.service.startsWith(BUILT_IN_PREFIX)
      ? runHandler(call)
      : runIntercepted(new InterceptorChain(interceptors), call)
}

function runHandler(call: ServerCall): unknown {
  return call.provided.run(...call.args)
}

async function runIntercepted(chain: Chain, call: ServerCall): Promise<unknown> {
  const result = await chain.run(stepOf(chain, call, call.args))
  return result.type === 'stream' ? result.messages : result.value
}

function stepOf(
  chain: Chain,
  call: ServerCall,
  args: readonly unknown[],
): ChainStep<IncomingCall, IncomingCallChanges> {
  return {
    call: describe(call, args),
    entered() {
      // So that `onHandlerFailure` sees the stores of the interceptors.
      call.context = AsyncContext.current()
    },
    with(changes) {
      checkKnownOptions('next', changes, ['args'])
      const { args: changed = args } = changes
      if (!Array.isArray(changed)) throw invalidOption('next', 'args', changed, 'an array of arguments')
      return stepOf(chain, call, changed)
    },
    run: () => resultOf(chain, call, args),
  }
}

async function resultOf(chain: Chain, call: ServerCall, args: readonly unknown[]): Promise<CallResult> {
  // The caller may have cancelled while an interceptor was waiting.
  if (call.aborted) call.signal.throwIfAborted()
  let result = call.provided.run(...args)
  try {
    if (isThenable(result)) result = await result
  } catch (error) {
    // The handler returned another service's call, which may have turned out to be a stream.
    if (!isAsyncIterable(result) || !isFenbuError(error, 'RPC_IS_A_STREAM')) throw error
  }
  return isAsyncIterable(result) ? chain.own(result) : { type: 'value', value: result }
}

function describe(call: ServerCall, args: readonly unknown[]): IncomingCall {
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
    get deadline() {
      return call.deadline
    },
    remainingMs: () => call.remainingMs(),
  })
}
