// A call names the transactions that hold database connections while they wait for it. If the call reaches one of their
// processes, the handler's transaction is admitted as part of the waiting one (docs/internals/connection-pools.md).
import { AsyncLocalStorage } from 'node:async_hooks'
import type { ContextStore } from './context-store.ts'

export {
  asOwnWork,
  currentScopes,
  type HandlerScope,
  inScopes,
  type ScopedContext,
  transactionContexts,
} from './handler-scopes.ts'

interface IncomingCall {
  readonly metadata: Readonly<Record<string, string>>
  /** True once the handler has returned. */
  readonly ended?: boolean
  readonly idempotencyKey?: string | undefined
  /** True once the handler has passed that key to an inbox. */
  isKeyInInbox?: boolean
}

/** The call whose handler has started the running code. Only `fenbu/rpc` writes it. */
export const incomingCalls: ContextStore<IncomingCall | undefined> = new AsyncLocalStorage<
  IncomingCall | undefined
>()

/** Notes that an inbox answers the repeats of `key`. If it is the key of the running call, the provider keeps no result for it. */
export function noteKeyInInbox(key: string): void {
  const call = incomingCalls.getStore()
  if (call?.idempotencyKey === key) call.isKeyInInbox = true
}

/** Metadata key for the ids of those transactions, outermost first, with spaces between them. */
export const HOLDERS_KEY = 'fenbu-holders'

/** Longest part of an incoming value that is used. The outermost ids are dropped. */
const LENGTH_MAX = 200

let currentId: (() => string | undefined) | undefined

/** Sets the function that returns the id of the running transaction, if its calls should carry one. */
export function nameHoldersWith(idOfCurrent: () => string | undefined): void {
  currentId = idOfCurrent
}

/** The value of `HOLDERS_KEY` for an outgoing call. `parent` is the call whose handler makes it. */
export function outgoingHolders(parent: IncomingCall | undefined): string | undefined {
  const inherited = parent?.metadata[HOLDERS_KEY]?.slice(-LENGTH_MAX)
  const own = currentId?.()
  return inherited && own ? `${inherited} ${own}` : (own ?? inherited)
}

/** The ids that the call of the running handler carries. */
export function incomingHolders(): readonly string[] | undefined {
  const call = incomingCalls.getStore()
  return call?.ended === false ? call.metadata[HOLDERS_KEY]?.slice(-LENGTH_MAX).split(' ') : undefined
}
