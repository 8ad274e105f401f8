import { expect, test } from 'vitest'
import { copyOf } from '../../../src/platform/bytes/index.ts'

test('a copy keeps what it was made of, also of a Buffer, whose slices share memory', () => {
  const read = Buffer.from([1, 2, 3])
  const copy = copyOf(read.subarray(1))
  read.fill(9)
  expect(copy).toEqual(Uint8Array.of(2, 3))
})
