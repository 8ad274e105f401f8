import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { decodeStored } from '../../src/rpc/server/deduplication/stored-answer.ts'

const fixtures = [2, 3, 4].flatMap((version) =>
  JSON.parse(readFileSync(new URL(`fixtures/stored-answers-${version}.json`, import.meta.url), 'utf8')),
)

it.each(fixtures)('reads the stored result of a key: $name', ({ hex, handler, final, metadataDigest }) => {
  const stored = decodeStored(new Uint8Array(Buffer.from(hex, 'hex')))
  expect(stored.handler).toEqual(handler ?? final)
  expect(stored.final ?? stored.handler).toEqual(final)
  expect(stored.metadataDigest).toBe(metadataDigest)
})
