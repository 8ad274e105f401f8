import type { AsyncLocalStorage } from 'node:async_hooks'
import type { AsyncContext } from '../platform/async-context/index.ts'
import { incomingCalls, runningCall as runningIncomingCall } from '../platform/async-context/internal.ts'
import type { Metadata } from './core/index.ts'
import { rpcError } from './core/shared.ts'
import type { ProviderSpan } from './telemetry/index.ts'

/** The call that a handler is serving. Returned by `currentCall()`. */
export interface CurrentCall {
  readonly service: string
  readonly method: string
  readonly group: string
  /** Version of the service that serves the call. */
  readonly version: string
  /** Attempt number: 1 for the first attempt, 2 for the first retry. */
  readonly attempt: number
  /** True if the caller declared the method idempotent. */
  readonly idempotent: boolean
  readonly metadata: Metadata
  /** The caller's idempotency key, which identifies repeats of the same request. Its content is not validated. */
  readonly idempotencyKey: string | undefined
  /** The authenticated identity of the caller. Undefined if the server does not authenticate. */
  readonly principal: string | undefined
  /** Address of the caller, `host:port`. */
  readonly peer: string
  /** Aborts when the caller cancels, the connection is lost, or the deadline passes. */
  readonly signal: AbortSignal
  /** Aborts like `signal`, and also when the server begins to drain. An endless stream ends at it, and so does not delay a shutdown. */
  readonly drainSignal: AbortSignal
  /** The caller's deadline, in ms on the clock of `performance.now()`. */
  readonly deadline: number
  /** Returns the time left until the deadline, in ms, at least 0. */
  remainingMs(): number
}

/** An outgoing call made by a handler. It is aborted together with the handler's call. */
export interface DependentCall {
  abort(reason: unknown): void
}

/** The current call as seen by the outgoing calls that its handler makes. */
export interface AmbientCall extends CurrentCall {
  /** The call as the application gets it. */
  readonly view: CurrentCall
  /** True once the handler has returned. Work that it left running no longer inherits the deadline or cancellation. */
  readonly ended: boolean
  /** The OpenTelemetry span of the call. Undefined if no SDK is registered. */
  readonly span: ProviderSpan | undefined
  /** A handler that wraps the application's method sets it until that first starts. An idempotency key stores no failure meanwhile. */
  isBeforeMethod?: boolean | undefined
  attach(call: DependentCall): void
  detach(call: DependentCall): void
}

const storage = incomingCalls as AsyncLocalStorage<AmbientCall | undefined>

/**
 * Returns the call that the running handler is serving, also after `await`. Calls made by the handler inherit its
 * deadline, cancellation and trace context. Throws `RPC_NO_CURRENT_CALL` outside a handler.
 */
export function currentCall(): CurrentCall {
  const call = storage.getStore()
  if (call === undefined) throw rpcError('RPC_NO_CURRENT_CALL', 'currentCall() outside a remote method')
  return call.view
}

export function ambientCall(): AmbientCall | undefined {
  return storage.getStore()
}

/** The call whose handler is running. Undefined outside handlers, and in work that continues after its handler has returned. */
export const runningCall = runningIncomingCall as () => CurrentCall | undefined

/** Runs `action` with no current call, and so without its deadline. Other stores of the async context remain. */
export function outsideCalls<Result>(action: () => Result): Result {
  // Not `exit()`, which disables and re-enables the storage for every promise in the process.
  return storage.getStore() === undefined ? action() : storage.run(undefined, action)
}

/** Runs a part of the call's handler, and everything that it awaits, in the call's own async context. */
export function runInCall<Call extends AmbientCall & { readonly context: AsyncContext }, Result>(
  call: Call,
  action: (call: Call) => Result,
): Result {
  return call.context.resume(() => asCurrentCall(call, action))
}

/** Runs `action(call)` with `call` as the current call. Other stores of the async context remain. */
function asCurrentCall<Call extends AmbientCall, Result>(call: Call, action: (call: Call) => Result): Result {
  if (call.span === undefined) return storage.run(call, action, call)
  return call.span.run(() => storage.run(call, action, call))
}

/**
 * Runs `action` with `call`, or with none, as the ambient call, and keeps all other stores. An interceptor may call `next` through a
 * concurrency limiter, which starts a waiting task in the async context of another request.
 */
export function backInCall<Result>(call: AmbientCall | undefined, action: () => Result): Result {
  if (storage.getStore() === call) return action()
  return call === undefined ? outsideCalls(action) : asCurrentCall(call, action)
}
