/** The paths of one setWatches packet, by watch list. */
export interface WatchBatch {
  readonly data: readonly string[]
  readonly exist: readonly string[]
  readonly children: readonly string[]
  readonly persistent: readonly string[]
  readonly recursive: readonly string[]
}

export type WatchedPath = readonly [list: keyof WatchBatch, path: string]

/** Bytes of paths per packet. Servers reject packets above 1 MiB, and answer short ones sooner. */
const WATCH_BATCH_BYTES: number = 128 * 1024

/** Splits the watched paths into packets of at most `batchBytes`. */
export function* watchBatches(
  watched: Iterable<WatchedPath>,
  batchBytes: number = WATCH_BATCH_BYTES,
): Generator<WatchBatch> {
  let batch = emptyBatch()
  let bytes = 0
  for (const [list, path] of watched) {
    // Four bytes of length, and at most three bytes per UTF-16 unit.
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
