import { txError } from '../errors.ts'
import { type Context, currentContext } from '../pool/context.ts'
import type { TableDatabase } from '../table-database.ts'

interface EnclosedContext extends Context {
  /** The global transactions whose functions have called this code and may be waiting for it. */
  readonly enclosing?: readonly { readonly gid: string; holds(path: string): boolean }[]
}

/**
 * Fails with `TX_NESTED` instead of deadlocking if an enclosing transaction holds the write lock of this SQLite file.
 */
export function checkNotHeld({ name, file }: TableDatabase): void {
  const { enclosing }: EnclosedContext = currentContext()
  const holder = file && enclosing?.find((transaction) => transaction.holds(file))
  if (!holder) return
  const text = `${name} is an SQLite file that the enclosing transaction ${holder.gid} holds: do this before that transaction uses the file, use its tx, or use a file that holds neither its changes nor its key`
  throw txError('TX_NESTED', text)
}
