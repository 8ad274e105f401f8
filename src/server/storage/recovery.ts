import type { FenbuError, Files } from '../../platform/base/index.ts'
import { ByteWriter } from '../../platform/bytes/index.ts'
import { BATCH_HEADER_BYTES, type BatchHeader, beginBatch, finishBatch, logSeed } from './batch-codec.ts'
import { RESTORE, type StorageErrorCode, storageError } from './errors.ts'
import { decodeRecords, type LogRecord } from './record-codec.ts'
import { isUnfinishedSegment, Segment, segmentIdOf, segmentName, writeZeros } from './segment.ts'
import { decodeSegmentHeader, SECTOR_BYTES, type SegmentHeader } from './segment-codec.ts'
import { readBatch, walkSegment } from './segment-walk.ts'
import { type BatchLocation, StreamState } from './stream-state.ts'

export interface RecoveredLog {
  readonly logId: Uint8Array
  readonly seed: number
  /** The needed segments, oldest first. Never empty. */
  readonly segments: Segment[]
  /** The segment for the next batch. Later ones are empty. */
  readonly active: Segment
  /** Sequence number of the last batch, which is durable. */
  readonly sequence: number
  readonly firstSegment: number
  readonly streams: Map<string, StreamState>
}

/**
 * Recovers the log in a directory. Returns undefined if there is none.
 *
 * The rule (docs/internals/storage.md): damage at or below the highest `durableUpTo` of any undamaged header is
 * corruption, and is reported. Damage above it is an unacknowledged tail, and is truncated even if undamaged batches
 * follow. An intact batch above it may be only in the page cache, so it is rewritten and synced before use.
 */
export async function recoverLog(files: Files, folder: string): Promise<RecoveredLog | undefined> {
  const found = await openSegments(files, folder)
  const newest = found.at(-1)
  if (!newest) return undefined
  try {
    checkIdentity(found, newest.header.logId)
    return await new Recovery(files, folder, found, newest.header.logId).run()
  } catch (error) {
    await closeAll(found)
    throw error
  }
}

interface FoundSegment {
  readonly segment: Segment
  readonly header: SegmentHeader
  /** End of the last sector that contains data that is not part of the log. */
  dirtyUpTo: number
}

class Recovery {
  readonly #files: Files
  readonly #folder: string
  readonly #logId: Uint8Array
  readonly #seed: number
  readonly #streams = new Map<string, StreamState>()
  #found: FoundSegment[]
  #firstSegment = 0
  /** Highest `durableUpTo` of all undamaged headers. */
  #durableUpTo = 0
  /** Sequence number of the last batch of the unbroken chain. `#last` is its location. */
  #sequence: number | undefined
  #last: BatchLocation | undefined

  constructor(files: Files, folder: string, found: FoundSegment[], logId: Uint8Array) {
    this.#files = files
    this.#folder = folder
    this.#found = found
    this.#logId = logId
    this.#seed = logSeed(logId)
  }

  async run(): Promise<RecoveredLog> {
    await this.#findFirstSegment()
    const leftovers = this.#setAsideLeftovers()
    for (const { header: made } of this.#found)
      this.#durableUpTo = Math.max(this.#durableUpTo, made.durableUpTo)
    for (const found of this.#found) await this.#follow(found)
    const sequence = this.#sequence ?? 0
    if (sequence < this.#durableUpTo) throw this.#damage(sequence)
    this.#checkStreams()
    const active = this.#found.find(({ segment }) => segment === this.#last?.segment) ?? this.#found[0]!
    await this.#settle(active, sequence)
    // Only after the sync marker is durable: the header that retired them may have been only in the page cache.
    for (const { segment } of leftovers) {
      await segment.file.close()
      await this.#files.remove(segment.path)
    }
    return {
      logId: this.#logId,
      seed: this.#seed,
      segments: this.#found.map(({ segment }) => segment),
      active: active.segment,
      sequence,
      firstSegment: this.#firstSegment,
      streams: this.#streams,
    }
  }

  #fullPath(name: string): string {
    return this.#files.fullPath(name === '' ? this.#folder : `${this.#folder}/${name}`)
  }

  /** Takes the oldest needed segment from the newest headers. A header is valid even if its records are torn. */
  async #findFirstSegment(): Promise<void> {
    for (const { header } of this.#found) this.#noteFirst(header.firstSegment)
    for (const { segment } of this.#found.toReversed()) {
      let isEmpty = true
      await walkSegment(segment, this.#seed, {
        header: (header) => {
          isEmpty = false
          this.#noteFirst(header.firstSegment)
        },
        garbage: () => undefined,
      })
      if (!isEmpty) return
    }
  }

  #noteFirst(segment: number): void {
    this.#firstSegment = Math.max(this.#firstSegment, segment)
  }

  /** Separates retired segments that have reappeared because their removal was not synced. */
  #setAsideLeftovers(): FoundSegment[] {
    const leftovers = this.#found.filter(({ segment }) => segment.id < this.#firstSegment)
    this.#found = this.#found.filter(({ segment }) => segment.id >= this.#firstSegment)
    for (let i = 0; i < Math.max(1, this.#found.length); i++) {
      const expected = this.#firstSegment + i
      if (this.#found[i]?.segment.id !== expected)
        throw corrupt(
          `${this.#fullPath(segmentName(expected))} is missing, and a later part of the log needs it`,
        )
    }
    return leftovers
  }

  /**
   * Applies the batches that continue the chain, and notes the `durableUpTo` and the extent of everything after them.
   */
  async #follow(found: FoundSegment): Promise<void> {
    await walkSegment(found.segment, this.#seed, {
      header: (header, at, batch) => {
        this.#durableUpTo = Math.max(this.#durableUpTo, header.durableUpTo)
        // The first header of the first segment determines where the chain begins.
        if (at === SECTOR_BYTES) this.#sequence ??= header.sequence - 1
        const isNext = batch !== undefined && this.#isNext(found, header, at)
        if (isNext && header.kind === 'batch') this.#applyBatch(found.segment, header, at, batch)
        else if (!isNext) found.dirtyUpTo = at + (batch?.length ?? SECTOR_BYTES)
      },
      garbage: (at) => {
        found.dirtyUpTo = at + SECTOR_BYTES
      },
    })
    // A first segment without batches belongs to a log that has none yet, or its first batch is damaged.
    this.#sequence ??= found.header.durableUpTo
  }

  #isNext(found: FoundSegment, header: BatchHeader, at: number): boolean {
    if (at !== found.segment.end) return false
    return header.sequence === (this.#sequence ?? 0) + 1
  }

  #applyBatch(segment: Segment, header: BatchHeader, at: number, batch: Uint8Array): void {
    const location = { segment, at, bytes: batch.length }
    for (const record of this.#recordsOf(batch, header, segment, at)) this.#apply(record, location)
    segment.end = at + batch.length
    segment.largestBatchBytes = Math.max(segment.largestBatchBytes, batch.length)
    this.#sequence = header.sequence
    this.#last = location
  }

  #recordsOf(batch: Uint8Array, header: BatchHeader, segment: Segment, at: number): LogRecord[] {
    try {
      return decodeRecords(
        batch,
        BATCH_HEADER_BYTES,
        BATCH_HEADER_BYTES + header.bodyBytes,
        header.recordCount,
      )
    } catch (cause) {
      throw corrupt(`${segment.fullPath}: the batch at byte ${at} cannot be read`, cause)
    }
  }

  #apply(record: LogRecord, location: BatchLocation): void {
    let stream = this.#streams.get(record.stream)
    if (!stream) {
      stream = new StreamState(record.stream)
      this.#streams.set(record.stream, stream)
    }
    stream.apply(record, location)
    if (record.type === 'drop') this.#streams.delete(record.stream)
  }

  #damage(sequence: number): FenbuError<StorageErrorCode> {
    const place = this.#found.find(({ segment, dirtyUpTo }) => dirtyUpTo > segment.end) ?? this.#found.at(-1)!
    return corrupt(
      `${place.segment.fullPath}: damaged at byte ${place.segment.end}; batch ${sequence + 1} should be there, ` +
        `and up to ${this.#durableUpTo} everything was acknowledged`,
    )
  }

  #checkStreams(): void {
    for (const stream of this.#streams.values()) {
      const gap = stream.firstGap()
      if (gap !== undefined)
        throw corrupt(
          `${this.#fullPath('')}: record ${gap} of stream ${JSON.stringify(stream.name)} is missing`,
        )
    }
  }

  /** Makes the retained batches durable, writes a sync marker, then zeroes the truncated tail. */
  async #settle(active: FoundSegment, sequence: number): Promise<void> {
    if (this.#last && sequence > this.#durableUpTo) await this.#rewrite(this.#last)
    if (this.#last) await this.#writeMarker(active.segment, sequence)
    for (const found of this.#found) {
      const clean = found.segment.end + (found === active ? SECTOR_BYTES : 0)
      if (found.segment.id < active.segment.id || found.dirtyUpTo <= clean) continue
      await writeZeros(found.segment.file, clean, found.dirtyUpTo)
      await found.segment.file.datasync()
    }
  }

  async #rewrite({ segment, at, bytes }: BatchLocation): Promise<void> {
    const batch = await readBatch(segment, at, bytes, this.#seed)
    if (!batch) throw corrupt(`${segment.fullPath}: the batch at byte ${at} changed while it was read`)
    await segment.file.writeDurably(at, batch)
  }

  async #writeMarker(segment: Segment, sequence: number): Promise<void> {
    const place = { segment: segment.id, durableUpTo: sequence, firstSegment: this.#firstSegment }
    await segment.file.writeDurably(
      segment.end,
      encodeSyncMarker({ ...place, sequence: sequence + 1 }, this.#seed),
    )
  }
}

/** Encodes a sync marker for the position of the future batch `sequence`. */
export function encodeSyncMarker(
  place: Pick<BatchHeader, 'segment' | 'sequence' | 'durableUpTo' | 'firstSegment'>,
  seed: number,
): Uint8Array {
  const writer = new ByteWriter(SECTOR_BYTES)
  beginBatch(writer)
  return finishBatch(writer, { ...place, kind: 'mark' }, 0, seed)
}

/** Opens every segment in the folder, in order; files that were never finished are removed. */
async function openSegments(files: Files, folder: string): Promise<FoundSegment[]> {
  const names = await files.list(folder)
  // A listed name may not be durable yet, if a process died before it synced the directory.
  if (names.some((name) => segmentIdOf(name) !== undefined)) await files.syncFolder(folder)
  const found: FoundSegment[] = []
  try {
    for (const name of names) {
      if (isUnfinishedSegment(name)) await files.remove(`${folder}/${name}`)
      const id = segmentIdOf(name)
      if (id !== undefined) found.push(await openSegment(files, `${folder}/${name}`, id))
    }
    return found
  } catch (error) {
    await closeAll(found)
    throw error
  }
}

async function closeAll(found: readonly FoundSegment[]): Promise<void> {
  for (const { segment } of found) await segment.file.close()
}

async function openSegment(files: Files, path: string, id: number): Promise<FoundSegment> {
  const file = await files.open(path, 'write')
  const shown = files.fullPath(path)
  try {
    const header = decodeSegmentHeader(await file.read(0, SECTOR_BYTES), shown)
    const size = await file.size()
    if (header.segment !== id) throw corrupt(`${shown} holds segment ${header.segment}`)
    if (header.bytes !== size)
      throw corrupt(`${shown} is ${size} bytes long; it was created with ${header.bytes}`)
    return { segment: new Segment(files, path, file, header), header, dirtyUpTo: 0 }
  } catch (error) {
    await file.close()
    throw error
  }
}

function checkIdentity(found: readonly FoundSegment[], logId: Uint8Array): void {
  for (const { header, segment } of found) {
    if (!header.logId.every((byte, i) => byte === logId[i]))
      throw storageError('STORAGE_FOREIGN', `${segment.fullPath} belongs to another log; move it away`)
  }
}

function corrupt(message: string, cause?: unknown): FenbuError<StorageErrorCode> {
  return storageError('STORAGE_CORRUPT', `${message}; ${RESTORE}`, cause === undefined ? {} : { cause })
}
