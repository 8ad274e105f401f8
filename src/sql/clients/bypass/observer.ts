/** An operation of Prisma that writes. Its SQL is not known yet. */
export interface WritingOperation {
  readonly writingOperation: string
}

/** Returns the error for a write that the handler must not send. A statement is a text or a `WritingOperation`; other values pass. */
export type WriteCheck = (statement: unknown) => Error | undefined

/**
 * Returns the check of the handlers that have called the running code. Outside of handlers it returns undefined, at the cost of
 * one lookup of the async context.
 */
export type CurrentCheck = () => WriteCheck | undefined

/**
 * Passes statements that bypass a handler's transaction to its check: those that the handler sends on the client itself, and
 * those on a connection or in a transaction that it has taken from the client. The handler's own transaction is older.
 */
export interface ClientObserver {
  /** The same object for all adapters that observe the same statements. */
  readonly target: object
  /** Returns a function that restores the client. */
  start(currentCheck: CurrentCheck): Restore
}

export type Restore = () => void

export function restoringAll(restores: readonly Restore[]): Restore {
  return () => {
    for (const restore of restores) restore()
  }
}
