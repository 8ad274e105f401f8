import { assert, type Files, type OpenFile } from '../../platform/base/index.ts'
import { BATCH_HEADER_BYTES } from './batch-codec.ts'
import { encodeSegmentHeader, SECTOR_BYTES, type SegmentHeader } from './segment-codec.ts'

const NAME = /^(\d{12})\.wal$/
/** Zeros are written in pieces of this size, so that other disk operations can run in between. */
const ZERO_BYTES = 1 << 20
/** In shared memory, so that the disk thread reads it without a copy. */
const ZEROS = new Uint8Array(new SharedArrayBuffer(ZERO_BYTES))

/** One file of the log. It is preallocated to its full length, so that an fsync need not update the file size. */
export class Segment {
  readonly id: number
  readonly path: string
  /** For messages. */
  readonly fullPath: string
  readonly bytes: number
  readonly file: OpenFile
  /** Offset of the next batch. */
  end: number = SECTOR_BYTES
  /** Number of live runs and stream values. The segment is needed until this is zero. */
  live = 0
  /** Approximate size of the live records, in bytes. */
  liveBytes = 0
  /** Size of the largest batch, which a new segment must be able to hold during compaction. */
  largestBatchBytes = 0

  constructor(files: Files, path: string, file: OpenFile, header: SegmentHeader) {
    this.id = header.segment
    this.path = path
    this.fullPath = files.fullPath(path)
    this.bytes = header.bytes
    this.file = file
  }

  /** True if a batch of this size fits, with one sector left for a sync marker. */
  hasRoomFor(bytes: number): boolean {
    return this.end + bytes + SECTOR_BYTES <= this.bytes
  }

  get roomBytes(): number {
    return Math.max(0, this.bytes - this.end - SECTOR_BYTES)
  }

  /** Space for the records of one more batch, in bytes. */
  get batchRoomBytes(): number {
    return this.roomBytes - BATCH_HEADER_BYTES
  }

  get isFresh(): boolean {
    return this.end === SECTOR_BYTES
  }
}

/** Space for the records of one batch in an empty segment of this size, after padding and a sync marker. */
export function batchRoomOf(segmentBytes: number): number {
  return segmentBytes - 2 * SECTOR_BYTES - BATCH_HEADER_BYTES
}

export function segmentName(id: number): string {
  return `${String(id).padStart(12, '0')}.wal`
}

/** The id in a segment's name; undefined for other files. */
export function segmentIdOf(name: string): number | undefined {
  const match = NAME.exec(name)
  return match ? Number(match[1]) : undefined
}

/** True for the name of a segment whose creation was interrupted. */
export function isUnfinishedSegment(name: string): boolean {
  return /^\d{12}\.wal\.new$/.test(name)
}

/**
 * Creates a segment: syncs its zeros and header under a temporary name, renames it, and syncs the directory. A file
 * with a segment's name is therefore always complete, and zeros in it mean "never written".
 */
export async function createSegment(files: Files, folder: string, header: SegmentHeader): Promise<Segment> {
  const path = `${folder}/${segmentName(header.segment)}`
  const unfinished = `${path}.new`
  const file = await files.open(unfinished, 'create')
  try {
    await writeZeros(file, 0, header.bytes)
    await file.write(0, encodeSegmentHeader(header))
    await file.datasync()
  } catch (error) {
    await file.close()
    await files.remove(unfinished)
    throw error
  }
  await files.rename(unfinished, path)
  await files.syncFolder(folder)
  return new Segment(files, path, file, header)
}

export async function writeZeros(file: OpenFile, from: number, to: number): Promise<void> {
  assert(from <= to, `zeros from ${from} to ${to}`)
  for (let at = from; at < to; at += ZERO_BYTES)
    await file.write(at, ZEROS.subarray(0, Math.min(ZERO_BYTES, to - at)))
}
