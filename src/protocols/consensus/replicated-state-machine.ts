import type { Entry } from './replicated-log.ts'

/**
 * A deterministic state machine. Its state depends only on the applied entries (no clock, randomness or local
 * configuration), so it is the same on every node.
 *
 * `Output` is the machine's own interface for effects, such as replies and events. `apply` never reads from it.
 */
export interface ReplicatedStateMachine<Output> {
  /** Highest feature level that this code supports. An entry raises the active level once every member supports it. */
  readonly level: number
  /** The active feature level; absent in a machine with only one level. */
  readonly levelInForce?: number
  /** Encodes an entry that raises the active level. */
  raiseTo?(level: number): Uint8Array
  /** Applies the entry after the last one applied. Must not throw for any bytes that were ever proposed. */
  apply(entry: Entry, out: Output): void
  /** Takes a copy-on-write snapshot, which later `apply` calls do not change. Only one may be open at a time. */
  snapshot(): SnapshotCursor
  /** Starts loading a snapshot. The current state stays active until `finish`. */
  restore(): SnapshotLoader
  /** A rolling digest of the state: equal states, equal digests. Compared across nodes and with snapshots. */
  digest(): number
}

export interface SnapshotCursor {
  /** The next chunk of about `bytes` (whole records, at least one), valid until the next call; undefined at the end. */
  next(bytes: number): Uint8Array | undefined
  /** Releases the snapshot. Required even if it was read to the end. */
  close(): void
}

export interface SnapshotLoader {
  /** Takes the chunks of a cursor in their order. Throws a typed error if they are not a snapshot. */
  add(chunk: Uint8Array): void
  /** Swaps the loaded state in. Throws, leaving the present state, if chunks are missing. */
  finish(): void
}
