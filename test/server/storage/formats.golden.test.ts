import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { ByteWriter } from '../../../src/platform/bytes/index.ts'
import {
  BATCH_HEADER_BYTES,
  type BatchPosition,
  beginBatch,
  decodeBatchHeader,
  finishBatch,
  isBodyIntact,
  logSeed,
} from '../../../src/server/storage/batch-codec.ts'
import {
  beginRecords,
  decodeItems,
  decodeRecords,
  endRecords,
  writeDrop,
  writeItem,
  writeState,
  writeTruncation,
} from '../../../src/server/storage/record-codec.ts'
import { decodeSegmentHeader, encodeSegmentHeader } from '../../../src/server/storage/segment-codec.ts'
import {
  decodeSnapshotHeader,
  encodeChunk,
  encodeSnapshotEnd,
  encodeSnapshotHeader,
  snapshotSeed,
} from '../../../src/server/storage/snapshot-codec.ts'

const page = readFileSync('docs/internals/storage.md', 'utf8')
const section = page.slice(page.indexOf('### As bytes'), page.indexOf('## In memory'))
const rows = [...section.matchAll(/^\| .* \| `([0-9a-f ]+)` \|$/gm)].map(
  ([, digits = '']) => new Uint8Array(Buffer.from(digits.replaceAll(' ', ''), 'hex')),
)
const segment = rows[0]!
/** One of each type. */
const body = rows.slice(1, 7)
const [batch, mark, snapshot, chunk, end] = [rows[7]!, rows[8]!, rows[9]!, rows[10]!, rows[11]!]

const LOG_ID = Uint8Array.from({ length: 16 }, (_, i) => i)
const SEED = logSeed(LOG_ID)
const NAME = new TextEncoder().encode('a')
const HI = new TextEncoder().encode('hi')

it('a segment begins with the bytes of docs/internals/storage.md', () => {
  const header = { logId: LOG_ID, segment: 1, bytes: 65_536, durableUpTo: 0, firstSegment: 1 }
  const sector = encodeSegmentHeader(header)
  expect(sector.subarray(0, segment.length)).toEqual(segment)
  expect(sector.subarray(segment.length).every((byte) => byte === 0)).toBe(true)
  expect(decodeSegmentHeader(filled(segment), 'page')).toEqual(header)
})

it('a batch of every record has the bytes of docs/internals/storage.md', () => {
  const place: BatchPosition = { kind: 'batch', segment: 1, sequence: 7, durableUpTo: 6, firstSegment: 1 }
  const writer = new ByteWriter()
  beginBatch(writer)
  const appended = beginRecords(writer, 'append', NAME, 3)
  writeItem(writer, HI)
  writeItem(writer, new Uint8Array(0))
  endRecords(writer, appended, 2)
  const copied = beginRecords(writer, 'copy', NAME, 1)
  writeItem(writer, HI)
  endRecords(writer, copied, 1)
  writeTruncation(writer, 'truncate-suffix', NAME, 2)
  writeTruncation(writer, 'truncate-prefix', NAME, 1)
  writeState(writer, NAME, Uint8Array.of(7))
  writeDrop(writer, NAME)
  const shown = filled(batch, ...body)
  expect(new Uint8Array(finishBatch(writer, place, 6, SEED))).toEqual(shown)

  const header = decodeBatchHeader(shown, 0, 1, SEED)!
  expect(header).toMatchObject({ ...place, recordCount: 6 })
  expect(isBodyIntact(shown, 0, header, SEED)).toBe(true)
  const records = decodeRecords(
    shown,
    BATCH_HEADER_BYTES,
    BATCH_HEADER_BYTES + header.bodyBytes,
    header.recordCount,
  )
  expect(records).toEqual([
    { type: 'append', stream: 'a', first: 3, count: 2, at: 79, bytes: 4 },
    { type: 'copy', stream: 'a', first: 1, count: 1, at: 98, bytes: 3 },
    { type: 'truncate-suffix', stream: 'a', index: 2 },
    { type: 'truncate-prefix', stream: 'a', index: 1 },
    { type: 'state', stream: 'a', state: Uint8Array.of(7) },
    { type: 'drop', stream: 'a' },
  ])
  expect(decodeItems(shown, 79, 3, 3, 4)).toEqual([HI, new Uint8Array(0)])
})

it('a sync marker has the bytes of docs/internals/storage.md', () => {
  const place: BatchPosition = { kind: 'mark', segment: 1, sequence: 8, durableUpTo: 7, firstSegment: 1 }
  const writer = new ByteWriter()
  beginBatch(writer)
  expect(new Uint8Array(finishBatch(writer, place, 0, SEED))).toEqual(filled(mark))
  expect(decodeBatchHeader(filled(mark), 0, 1, SEED)).toMatchObject({ ...place, recordCount: 0 })
})

it('a snapshot has the bytes of docs/internals/storage.md', () => {
  const info = { level: 2, index: 9, epoch: 4, leaseMs: 5_000, digest: 0xc0ffee }
  expect(encodeSnapshotHeader(info)).toEqual(snapshot)
  expect(decodeSnapshotHeader(snapshot, 'page')).toEqual(info)
  const seed = snapshotSeed(snapshot)
  expect(encodeChunk(new TextEncoder().encode('state'), 0, seed, new Uint8Array(100))).toEqual(chunk)
  expect(encodeSnapshotEnd(1, seed)).toEqual(end)
})

/** The parts one after the other, and zeros up to the end of the sector. */
function filled(...parts: readonly Uint8Array[]): Uint8Array {
  const sector = new Uint8Array(512)
  sector.set(Buffer.concat(parts))
  return sector
}
