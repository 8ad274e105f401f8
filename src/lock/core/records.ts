/** A small persistent value that outlives sessions. */
export interface VersionedRecord {
  readonly text: string
  /** Changes with every write. */
  readonly version: string
}

/** Records with compare-and-set. Calls time out and fail like those of a `LockSession`. */
export interface RecordStore {
  load(key: string): Promise<VersionedRecord | undefined>
  /**
   * Writes the record if it has this version, or if it is absent and `version` is undefined. Returns the new version
   * once the write is durable, or undefined if the version did not match.
   */
  store(key: string, text: string, version: string | undefined): Promise<string | undefined>
  /**
   * Adds to the integer in a record atomically, changes its version, and returns the sum once it is durable.
   * Returns undefined if the record is absent, if the sum would not be a safe integer, or if the engine cannot add.
   */
  add?(key: string, by: number): Promise<number | undefined>
}
