/** One packet that registers watches again: paths, by the list of the server that they are in. */
export interface WatchBatch {
  readonly data: readonly string[]
  readonly exist: readonly string[]
  readonly children: readonly string[]
  readonly persistent: readonly string[]
  readonly recursive: readonly string[]
}

export type WatchedPath = readonly [list: keyof WatchBatch, path: string]

/** Bytes of paths per packet: servers refuse packets above 1 MiB, and answer short ones sooner. */
const WATCH_BATCH_BYTES: number = 128 * 1024

/** All of them, in packets of at most `batchBytes` of paths. */
export function* watchBatches(
  watched: Iterable<WatchedPath>,
  batchBytes: number = WATCH_BATCH_BYTES,
): Generator<WatchBatch> {
  let batch = emptyBatch()
  let bytes = 0
  for (const [list, path] of watched) {
    // A UTF-16 unit becomes at most three bytes; four are the length.
    const pathBytes = 4 + path.length * 3
    if (bytes > 0 && bytes + pathBytes > batchBytes) {
      yield batch
      batch = emptyBatch()
      bytes = 0
    }
    batch[list].push(path)
    bytes += pathBytes
  }
  if (bytes > 0) yield batch
}

function emptyBatch(): Record<keyof WatchBatch, string[]> {
  return { data: [], exist: [], children: [], persistent: [], recursive: [] }
}
