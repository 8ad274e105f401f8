import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { decodeStored } from '../../src/rpc/server/deduplication/stored-answer.ts'

const fixtures = JSON.parse(readFileSync(new URL('fixtures/stored-answers-2.json', import.meta.url), 'utf8'))

it.each(fixtures)('reads the stored result of a key, version 2: $name', ({ hex, handler, final }) => {
  const stored = decodeStored(new Uint8Array(Buffer.from(hex, 'hex')))
  expect(stored.handler).toEqual(handler ?? final)
  expect(stored.final ?? stored.handler).toEqual(final)
})
