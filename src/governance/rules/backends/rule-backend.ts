/** The record of the rules in force, as it is stored. */
export interface StoredRules {
  readonly data: Uint8Array
  /** The engine's version of the record, for compare-and-set. */
  readonly revision: string
}

/** One change of the stored rules. */
export interface RulesChange {
  /** The record to replace; undefined if there must be none. */
  readonly before: StoredRules | undefined
  readonly version: number
  readonly data: Uint8Array
  /** Versions to delete from the history. */
  readonly expired: readonly number[]
}

/** The storage of rules in one engine: the record in force, and a history of versions. */
export interface RuleBackend {
  /** Location of the record in force, for messages. */
  readonly location: string
  current(signal?: AbortSignal): Promise<StoredRules | undefined>
  /** The versions in the history, oldest first. */
  versions(): Promise<readonly number[]>
  read(version: number): Promise<Uint8Array | undefined>
  /** Applies the change atomically. Returns false if another client has changed the rules first. */
  replace(change: RulesChange): Promise<boolean>
  /** Makes sure that the listener is called after the next change. Called before each read, with the same listener. */
  watch(listener: () => void, signal: AbortSignal): Promise<void>
  /** Closes the connection, if the backend has opened it. */
  close(): Promise<void>
}
