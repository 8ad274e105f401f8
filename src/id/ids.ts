import type { AsyncClosable } from '../platform/base/index.ts'

/** Options of `take`. */
export interface TakeOptions {
  /** Time after which the call fails with `ID_TIMEOUT`, in ms. Default 10,000. */
  readonly timeoutMs?: number
  /** Cancels the wait, which then rejects with the signal's reason. */
  readonly signal?: AbortSignal
}

/**
 * A generator of unique ids. `Id` depends on the option `form`, and is `bigint` by default. No failure causes a
 * duplicate.
 */
export interface Ids<Id> extends AsyncClosable {
  /** Returns the next id, and waits if the clock was set back or the engine is needed. */
  take(options?: TakeOptions): Promise<Id>
  /**
   * Obfuscates an id for public use: 12 letters and digits that reveal neither time, order nor count. It does not
   * replace authorization. Needs the option `secrets`.
   */
  seal(id: Id): string
  /** Reverses `seal`. Fails with `ID_INVALID` or `ID_KEY_UNKNOWN`. */
  open(sealed: string): Id
}

/** A generator that issues ids locally, from a reservation made in advance. */
export interface ReadyIds<Id> extends Ids<Id> {
  /** Returns the next id synchronously. Throws `ID_…` if none is available now; `take` waits instead. */
  next(): Id
  readonly status: IdsStatus
  readonly isClosed: boolean
}

/** Status of one generator, with its name. */
export interface NamedIdsStatus extends IdsStatus {
  readonly name: string
}

export interface IdsStatus {
  /** Time for which a snowflake generator can continue without its engine, in ms. A segment generator has `leftIds`. */
  readonly leftMs?: number
  readonly leftIds?: number
  readonly worker?: number
  /** The error of the last reservation attempt; undefined if it succeeded. */
  readonly problem: Error | undefined
}
