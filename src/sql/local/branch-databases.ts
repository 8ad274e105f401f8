// A transaction over several databases has a client for each. A row that fenbu stored through the wrong one would be in a table
// that its outbox or its workers never read.
import { isSameObject } from '../../platform/frameworks/index.ts'

const otherDatabases = new WeakMap<object, readonly object[]>()

/** Records the other databases of the transaction for a result of `tx.use`. */
export function noteOtherDatabases(branch: object, handles: readonly object[]): void {
  otherDatabases.set(branch, handles)
}

/** True if `transaction` is the result of `tx.use` for one database, and `client` is another. */
export function isOfAnotherDatabase(transaction: unknown, client: unknown): boolean {
  return otherDatabases.get(transaction as object)?.some((handle) => isSameObject(handle, client)) === true
}
