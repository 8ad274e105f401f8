/** Small texts in an engine that has no fenced locks. Calls end in time; one that fails, or gives false, may have been done. */
export interface Store {
  read(key: string): Promise<string | undefined>
  /** Writes the text if `before` is there, or nothing where that is undefined. True once no crash can take it back. */
  swap(key: string, before: string | undefined, text: string): Promise<boolean>
  close(): Promise<void>
}

/** How long a call may take, ms. */
export const CALL_MS = 5_000
