/** A small text that an engine keeps whoever is there. */
export interface VersionedRecord {
  readonly text: string
  /** Another one after each change. */
  readonly version: string
}

/** Records that change only for those who know their last version. Calls end and fail as those of a `LockSession`. */
export interface RecordStore {
  load(key: string): Promise<VersionedRecord | undefined>
  /**
   * Writes the record if it has that version, or does not exist where that is undefined. Gives the new version once it
   * is durable; undefined if somebody else has written it.
   */
  store(key: string, text: string, version: string | undefined): Promise<string | undefined>
}
