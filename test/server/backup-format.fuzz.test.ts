import { readFileSync } from 'node:fs'
import { crc32 } from 'node:zlib'
import { expect, test } from 'vitest'
import { below, seededRandom } from '../../sim/simulator/random.ts'
import { ByteWriter } from '../../src/platform/bytes/index.ts'
import { BackupEncoder, decodeBackup } from '../../src/server/backup/format.ts'
import { effort, firstSeed } from '../effort.ts'

const FIXTURE = readFileSync('test/server/fixtures/format-1.backup')
const HEADER_BYTES = 10
const INVALID = { code: 'SERVER_BACKUP_INVALID' }

async function decode(bytes) {
  const readAt = async (target, position) =>
    Buffer.from(bytes.subarray(position, position + target.length)).copy(target)
  const records = []
  for await (const record of decodeBackup(readAt, 'file'))
    records.push(record.type === 'data' ? { ...record, bytes: Uint8Array.from(record.bytes) } : record)
  return records
}

function encode(records) {
  const [encoder, writer] = [new BackupEncoder(), new ByteWriter()]
  for (const record of records) encoder.write(writer, record)
  return Buffer.from(writer.view())
}

/** Corrects the checksums, so that damage reaches the parser. */
function withChecksums(bytes) {
  let crc = crc32(bytes.subarray(0, HEADER_BYTES))
  for (let at = HEADER_BYTES; at + 5 <= bytes.length; ) {
    const end = at + 5 + bytes.readUInt32BE(at + 1)
    if (end + 4 > bytes.length) break
    crc = crc32(bytes.subarray(at, end), crc)
    at = bytes.writeUInt32BE(crc, end)
  }
  return bytes
}

test('the fixture of format 1 is decoded and encoded unchanged', async () => {
  const records = await decode(FIXTURE)
  expect(records[0].manifest.groups).toEqual(['coordination', 'mq', 'data', 'data-ap'])
  expect(encode(records).equals(FIXTURE)).toBe(true)
})

test('a flipped bit, a cut, a gap and trailing bytes are refused', async () => {
  const random = seededRandom(firstSeed)
  for (let round = 0; round < 600 * effort; round++) {
    const at = below(random, FIXTURE.length)
    const flipped = Buffer.from(FIXTURE)
    flipped[at] ^= 1 << below(random, 8)
    const gap = Buffer.concat([FIXTURE.subarray(0, at), FIXTURE.subarray(at + 1 + below(random, 200))])
    for (const bytes of [
      flipped,
      FIXTURE.subarray(0, at),
      gap,
      Buffer.concat([FIXTURE, FIXTURE.subarray(at)]),
    ])
      await expect(decode(bytes), `byte ${at}`).rejects.toMatchObject(INVALID)
  }
})

test('damage with correct checksums is refused with a typed error, or leaves a complete backup', async () => {
  const random = seededRandom(firstSeed)
  const outcomes = new Set()
  for (let round = 0; round < 1_600 * effort; round++) {
    const bytes = Buffer.from(FIXTURE)
    for (let changes = 1 + below(random, 3); changes > 0; changes--)
      bytes[below(random, bytes.length)] = below(random, 256)
    outcomes.add(
      await decode(withChecksums(bytes)).then(
        (records) => records.at(-1).type,
        (error) => error.code,
      ),
    )
  }
  expect([...outcomes].sort()).toEqual(['SERVER_BACKUP_INVALID', 'end'])
})

test.each([
  '../escape',
  '/etc/passwd',
  'identity.json',
  'mq/pages/../../../x',
  'kv/snapshots/0000000000000001.snapshot',
])('a backup with the file %s is refused', async (path) => {
  const [manifest, , ...rest] = await decode(FIXTURE)
  await expect(decode(encode([manifest, { type: 'file', path }, ...rest]))).rejects.toMatchObject(INVALID)
})

test('a backup that lacks a data record or has a newer format is refused', async () => {
  const records = await decode(FIXTURE)
  await expect(decode(encode(records.toSpliced(2, 1)))).rejects.toMatchObject(INVALID)
  await expect(decode(Buffer.from(FIXTURE).fill(2, 9, 10))).rejects.toThrow(
    'has format 2, and this version reads 1',
  )
})
