import { copyOf } from '../../platform/bytes/index.ts'
import type { Entry } from '../../protocols/consensus/index.ts'
import type { LogStream } from '../storage/index.ts'
import { decodeEntry } from './entry-codec.ts'

/** Bytes per read, small enough not to block the event loop for long. */
const READ_BYTES = 256 * 1024

/**
 * Returns the entries after `snapshotIndex` that begin an epoch or change the members, which the log needs for
 * recovery. Reads every entry, as the replay will; snapshots bound their number.
 */
export async function readLandmarks(stream: LogStream, snapshotIndex: number): Promise<Entry[]> {
  const landmarks: Entry[] = []
  const { lastIndex } = stream
  let epoch = -1
  for (let next = snapshotIndex + 1; next <= lastIndex; ) {
    for (const record of await stream.read(next, lastIndex, READ_BYTES)) {
      const entry = decodeEntry(next++, record)
      // Only the epoch of a data entry is needed. Keeping its data would retain the buffer of the whole read.
      if (entry.epoch !== epoch || entry.type === 'members')
        landmarks.push({ ...entry, data: entry.type === 'members' ? copyOf(entry.data) : NOTHING })
      epoch = entry.epoch
    }
  }
  return landmarks
}

const NOTHING: Uint8Array = new Uint8Array(0)
