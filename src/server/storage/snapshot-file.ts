import { assert, type Files, type OpenFile } from '../../platform/base/index.ts'
import { ByteReader } from '../../platform/bytes/index.ts'
import type { SnapshotCursor } from '../../protocols/consensus/index.ts'
import type { Pace } from './pace.ts'
import {
  CHUNK_HEADER_BYTES,
  chunkCrc,
  damaged,
  decodeSnapshotHeader,
  encodeChunk,
  encodeSnapshotEnd,
  encodeSnapshotHeader,
  SNAPSHOT_END_BYTES,
  SNAPSHOT_HEADER_BYTES,
  type SnapshotInfo,
  snapshotSeed,
} from './snapshot-codec.ts'

/** Chunks are small because each is loaded in one step, which takes several times as long as writing it. */
const CHUNK_BYTES = 16 * 1024
/** A growing file is synced at this interval, so that the final fsync is short and does not delay those of the log. */
export const SYNC_BYTES: number = 4 << 20

/**
 * Throttle that is awaited after each slice, with that slice's size. Resolves with the largest size of the next one.
 */
export type Throttle = (writtenBytes: number) => Promise<number>

/** Reads the metadata of a snapshot file. */
export async function readSnapshotInfo(files: Files, path: string): Promise<SnapshotInfo> {
  const file = await files.open(path, 'read')
  try {
    return decodeSnapshotHeader(await file.read(0, SNAPSHOT_HEADER_BYTES), files.fullPath(path))
  } finally {
    await file.close()
  }
}

/** Writes the cursor's state into an empty file, a slice at a time; resolves once all of it is durable. */
export async function writeSnapshot(
  file: OpenFile,
  info: SnapshotInfo,
  cursor: SnapshotCursor,
  pace: Pace,
  throttle: Throttle | undefined,
): Promise<void> {
  const header = encodeSnapshotHeader(info)
  const slices = new Slices(cursor, snapshotSeed(header))
  await file.write(0, header)
  let bytesMax = Number.POSITIVE_INFINITY
  for (let [at, synced] = [header.length, 0]; !slices.isComplete; ) {
    // A throttled slice is not measured: it does not show how long a full one takes.
    const slice = bytesMax < pace.bytes ? slices.next(bytesMax) : pace.measure(() => slices.next(pace.bytes))
    await file.write(at, slice)
    at += slice.length
    if (throttle && !slices.isComplete) bytesMax = await throttle(slice.length)
    if (at - synced < SYNC_BYTES && !slices.isComplete) continue
    await file.datasync()
    synced = at
  }
}

/**
 * Verifies each chunk and passes it to `take`, one slice at a time. `afterSlice` is awaited before the next slice is
 * read. Throws `STORAGE_CORRUPT` if the file is damaged.
 */
export async function readSnapshotChunks(
  file: OpenFile,
  path: string,
  pace: Pace,
  take: (chunk: Uint8Array) => void,
  afterSlice?: () => Promise<void>,
): Promise<void> {
  const header = await file.read(0, SNAPSHOT_HEADER_BYTES)
  decodeSnapshotHeader(header, path)
  const seed = snapshotSeed(header)
  const size = await file.size()
  let at = SNAPSHOT_HEADER_BYTES
  let number = 0

  /** Consumes the complete chunks. Returns the least number of bytes that the next one needs, or 0 after the end. */
  const takeFrom = (slice: ByteReader): number => {
    while (slice.remaining >= CHUNK_HEADER_BYTES) {
      const length = slice.uint32()
      const crc = slice.uint32()
      const bytes = length || SNAPSHOT_END_BYTES - CHUNK_HEADER_BYTES
      if (bytes > slice.remaining) return CHUNK_HEADER_BYTES + bytes
      const chunk = slice.bytes(bytes)
      if (chunkCrc(chunk, number, seed) !== crc) throw damaged(path, at)
      if (length === 0) {
        if (new ByteReader(chunk).counter() !== number) throw damaged(path, at)
        return 0
      }
      take(chunk)
      at += CHUNK_HEADER_BYTES + length
      number++
    }
    return SNAPSHOT_END_BYTES
  }

  for (let needed = SNAPSHOT_END_BYTES; needed > 0; ) {
    if (at + needed > size) throw damaged(path, at)
    const slice = await file.read(at, Math.max(needed + CHUNK_HEADER_BYTES, pace.bytes))
    if (slice.length < needed) throw damaged(path, at)
    needed = pace.measure(() => takeFrom(new ByteReader(slice)))
    if (afterSlice) await afterSlice()
  }
}

/** Encodes the body of a snapshot file as slices of whole chunks. */
class Slices {
  readonly #cursor: SnapshotCursor
  readonly #seed: number
  /**
   * In shared memory and reused: a copy of each slice for the disk thread would create as much garbage as the whole
   * state.
   */
  #memory = new Uint8Array(new SharedArrayBuffer(0))
  #length = 0
  #chunks = 0
  isComplete = false

  constructor(cursor: SnapshotCursor, seed: number) {
    this.#cursor = cursor
    this.#seed = seed
  }

  /** Returns the next slice, of about `bytes`. It is valid until the next call. */
  next(bytes: number): Uint8Array {
    this.#length = 0
    while (this.#length < bytes && !this.isComplete) {
      const chunk = this.#cursor.next(Math.min(bytes, CHUNK_BYTES))
      assert(chunk?.length !== 0, 'a cursor gives at least one record')
      if (chunk) encodeChunk(chunk, this.#chunks++, this.#seed, this.#room(CHUNK_HEADER_BYTES + chunk.length))
      else this.#room(SNAPSHOT_END_BYTES).set(encodeSnapshotEnd(this.#chunks, this.#seed))
      this.isComplete = !chunk
    }
    return this.#memory.subarray(0, this.#length)
  }

  #room(bytes: number): Uint8Array {
    const at = this.#length
    this.#length += bytes
    if (this.#length > this.#memory.length) {
      const larger = new Uint8Array(new SharedArrayBuffer(2 * this.#length))
      larger.set(this.#memory.subarray(0, at))
      this.#memory = larger
    }
    return this.#memory.subarray(at)
  }
}
