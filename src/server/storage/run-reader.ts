import { RESTORE, storageError } from './errors.ts'
import { decodeItems } from './record-codec.ts'
import type { Run } from './run-index.ts'
import { intactBatchIn } from './segment-walk.ts'

/**
 * Reads the records of adjacent runs with one read. Throws `STORAGE_CORRUPT` on a checksum mismatch. The read starts
 * synchronously, so the file is still open if the caller has looked up the runs in the same tick.
 */
export async function readRuns(runs: readonly Run[], seed: number): Promise<Uint8Array[]> {
  const { segment, batchAt: start } = runs[0]!.location
  const { batchAt, batchBytes } = runs.at(-1)!.location
  const bytes = await segment.file.read(start, batchAt + batchBytes - start)
  return runs.flatMap(({ location, first, last }) => {
    const at = location.batchAt - start
    const batch = intactBatchIn(bytes.subarray(at, at + location.batchBytes), segment, seed)
    if (!batch)
      throw storageError(
        'STORAGE_CORRUPT',
        `${segment.fullPath}: the batch at byte ${location.batchAt}, which was acknowledged, is damaged; ${RESTORE}`,
      )
    return decodeItems(batch, location.itemsAt, location.first, first, last)
  })
}
