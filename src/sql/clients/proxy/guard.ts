/** Sends one statement to the driver, with its own text or with a translation. */
export type Sender<Text, Result> = (text: Text | string) => Promise<Result>

/** Keeps the statements of the application inside a transaction. Proxies and adapters pass each statement to it. */
export interface Guard {
  /** Returns the error for a connection that the application may no longer use, or undefined while it may. */
  readonly revocation: () => Error | undefined
  /** True if a statement without transaction control would be sent before `send` returns. */
  readonly isIdle: boolean
  /** Whether a statement that cannot wait for `isIdle` goes to the driver unchecked. Otherwise it is refused. */
  readonly allowsUnchecked: boolean
  /** Calls `send` when earlier statements have ended, perhaps with another text. A text that is no string is passed on. */
  send<Text, Result>(text: Text, send: Sender<Text, Result>): Promise<Result>
  /** The error for a call of the driver that is not passed on. */
  refusal(message: string): Error
  /** Makes later statements and the commit fail. */
  setRollbackOnly(reason: string): void
}

/** The error for a method of the driver that would end the transaction. */
export function refusalOf(guard: Guard, method: string): Error {
  return guard.refusal(`${method}() would end the transaction: call it outside of run() and of handlers`)
}
