import { describe, expect, it } from 'vitest'
import { isFenbuError } from '../../src/platform/base/index.ts'
import {
  decodeKeyRecord,
  encodeKeyRecord,
  type KeyRecord,
} from '../../src/rpc/server/deduplication/log-records.ts'

const RECORDS: readonly KeyRecord[] = [
  { type: 'begun', key: '["bank","default","pay",null,"键"]', expiresMs: 2 ** 41, digest: 'ab12' },
  { type: 'answered', key: 'k', answer: Uint8Array.of(1, 2, 3) },
  { type: 'answered', key: '', answer: new Uint8Array(0) },
  { type: 'forgotten', key: 'k'.repeat(60_000) },
]

describe('a record of the log of keys', () => {
  it.each(RECORDS.map((record) => [record.type, record] as const))(
    '%s comes back as it was',
    (_type, record) => {
      expect(decodeKeyRecord(encodeKeyRecord(record))).toEqual(record)
    },
  )

  it('is decoded, refused or unknown, whatever its bytes', () => {
    for (const record of RECORDS) {
      const bytes = encodeKeyRecord(record)
      for (let cut = 0; cut < Math.min(bytes.length, 64); cut++)
        expect(['ok', 'BYTES'], `${record.type} cut at ${cut}`).toContain(decoded(bytes.subarray(0, cut)))
      for (let at = 0; at < Math.min(bytes.length, 64); at++)
        for (const value of [0, 1, 0x7f, 0x80, 0xff]) {
          const changed = Uint8Array.from(bytes)
          changed[at] = value
          expect(['ok', 'BYTES'], `${record.type} with ${value} at ${at}`).toContain(decoded(changed))
        }
    }
  })
})

function decoded(bytes: Uint8Array): string {
  try {
    decodeKeyRecord(bytes)
    return 'ok'
  } catch (error) {
    return isFenbuError(error) ? error.code.split('_')[0]! : String(error)
  }
}
