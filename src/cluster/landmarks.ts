import { copyOf } from '../bytes/index.ts'
import type { Entry } from '../consensus/index.ts'
import type { LogStream } from '../storage/index.ts'
import { decodeEntry } from './entry-codec.ts'

/** Read at once: a part that does not hold up other work for long. */
const READ_BYTES = 256 * 1024

/**
 * Of the entries after `snapshotIndex`, each with which an epoch begins and each that changes the members. Reads them
 * all, as applying them again will: snapshots bound how many there are.
 */
export async function readLandmarks(stream: LogStream, snapshotIndex: number): Promise<Entry[]> {
  const landmarks: Entry[] = []
  const { lastIndex } = stream
  let epoch = -1
  for (let next = snapshotIndex + 1; next <= lastIndex; ) {
    for (const record of await stream.read(next, lastIndex, READ_BYTES)) {
      const entry = decodeEntry(next++, record)
      // A data entry's epoch is of interest, and not its data: the records of a whole read would be kept with it.
      if (entry.epoch !== epoch || entry.type === 'members')
        landmarks.push({ ...entry, data: entry.type === 'members' ? copyOf(entry.data) : NOTHING })
      epoch = entry.epoch
    }
  }
  return landmarks
}

const NOTHING: Uint8Array = new Uint8Array(0)
