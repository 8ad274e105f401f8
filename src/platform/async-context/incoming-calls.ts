import { AsyncLocalStorage } from 'node:async_hooks'
import type { ContextStore } from './context-store.ts'

/** The members of `currentCall()` that modules read without loading RPC. */
export interface CallView {
  readonly service: string
  readonly method: string
  readonly metadata: Readonly<Record<string, string>>
  readonly idempotencyKey: string | undefined
  readonly signal: AbortSignal
  remainingMs(): number
}

export interface IncomingCall extends Pick<CallView, 'metadata' | 'idempotencyKey'> {
  /** The call as the application gets it. */
  readonly view: CallView
  /** True once the handler has returned. */
  readonly ended: boolean
  /** True once the handler has passed its idempotency key to an inbox. */
  isKeyInInbox?: boolean
}

/** The call whose handler has started the running code. Only `fenbu/rpc` writes it. */
export const incomingCalls: ContextStore<IncomingCall | undefined> = new AsyncLocalStorage<
  IncomingCall | undefined
>()

/** The call whose handler is running. Undefined outside handlers, and in work that continues after its handler has returned. */
export function runningCall(): CallView | undefined {
  const call = incomingCalls.getStore()
  return call?.ended === false ? call.view : undefined
}

/** Notes that an inbox answers the repeats of `key`. If it is the key of the running call, the provider keeps no result for it. */
export function noteKeyInInbox(key: string): void {
  const call = incomingCalls.getStore()
  if (call?.idempotencyKey === key) call.isKeyInInbox = true
}
