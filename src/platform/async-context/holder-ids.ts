// A call names the transactions that hold database connections while they wait for it. If the call reaches one of their
// processes, the handler's transaction is admitted as part of the waiting one (docs/internals/connection-pools.md).
// A process without a database passes the names on, so this file is not a part of `sql`.
import { type IncomingCall, incomingCalls } from './incoming-calls.ts'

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
