import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import type { SnapshotCursor } from '../../../src/protocols/consensus/index.ts'
import { MapMachine } from '../../../src/server/data-sets/core/index.ts'
import { applied, command, entryOf } from './map-entries.ts'

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text)

function restored(cursor: SnapshotCursor, during: () => void = () => undefined, chunkBytes = 40): MapMachine {
  const copy = new MapMachine()
  const loader = copy.restore()
  for (let chunk = cursor.next(chunkBytes); chunk; chunk = cursor.next(chunkBytes)) {
    expect(chunk.length).toBeGreaterThan(0)
    loader.add(chunk)
    during()
  }
  cursor.close()
  loader.finish()
  return copy
}

describe('a map', () => {
  test('changes a value only if it has the version that was expected, and says which it has', () => {
    const map = new MapMachine()
    expect(applied(map, 1, [command(1, { key: 'a', value: bytes('1') })])).toEqual([
      { done: true, version: 1 },
    ])
    expect(
      applied(map, 2, [
        command(2, { key: 'a', value: bytes('2'), expected: 7 }),
        command(3, { key: 'a', value: bytes('3'), expected: 1 }),
        command(4, { key: 'b', value: bytes('new'), expected: 0 }),
        command(5, { key: 'b', value: bytes('newer'), expected: 0 }),
      ]),
    ).toEqual([
      { done: false, version: 1 },
      { done: true, version: 2 },
      { done: true, version: 3 },
      { done: false, version: 3 },
    ])
    expect(map.get('a')).toMatchObject({ value: bytes('3'), version: 2 })
  })

  test('gives no version twice, not even after a deletion', () => {
    const map = new MapMachine()
    const put = command(1, { key: 'a', value: bytes('1') })
    const remove = command(2, { key: 'a', expected: 1 })
    expect(applied(map, 1, [put, remove, put, remove])).toEqual([
      { done: true, version: 1 },
      { done: true, version: 2 },
      { done: true, version: 3 },
      { done: false, version: 3 },
    ])
    expect(applied(map, 2, [command(3, { key: 'nothing' })])).toEqual([{ done: false, version: 0 }])
  })

  test('skips the rest of an entry that it cannot read, as every node does', () => {
    const ignored: string[] = []
    const entry = entryOf(1, [command(1, { key: 'a', value: bytes('1') })])
    const map = new MapMachine()
    map.apply(
      { ...entry, data: Uint8Array.of(...entry.data, 0, 0, 0, 1, 99) },
      { changed: () => undefined, ignored: (reason) => void ignored.push(reason) },
    )
    expect([map.size, ignored.length]).toEqual([1, 1])
  })

  test('never throws, whatever was proposed', () => {
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 100 }), (data) => {
        const quiet = { changed: () => undefined, ignored: () => undefined }
        new MapMachine().apply({ ...entryOf(1, []), data }, quiet)
      }),
    )
  })

  test('has another digest when two keys exchange their values', () => {
    const [a, b] = [new MapMachine(), new MapMachine()]
    applied(a, 1, [command(1, { key: 'x', value: bytes('1') }), command(2, { key: 'y', value: bytes('2') })])
    applied(b, 1, [command(1, { key: 'x', value: bytes('2') }), command(2, { key: 'y', value: bytes('1') })])
    expect(a.digest()).not.toBe(b.digest())
  })
})

const wishes = fc.record(
  {
    key: fc.constantFrom('a', 'b', 'c', 'dd', 'ee', 'f'),
    value: fc.uint8Array({ maxLength: 30 }),
    expected: fc.nat(8),
  },
  { requiredKeys: ['key'] },
)

test('a snapshot is the state of its moment, whatever is changed while it is read', () => {
  const wishLists = fc.array(wishes, { maxLength: 40 })
  fc.assert(
    fc.property(wishLists, wishLists, (before, later) => {
      const map = new MapMachine()
      applied(
        map,
        1,
        before.map((wish, i) => command(i, wish)),
      )
      const digest = map.digest()
      const changes = [...later]
      const copy = restored(map.snapshot(), () => {
        const change = changes.shift()
        if (change) applied(map, 2, [command(1, change)])
      })
      expect(copy.digest()).toBe(digest)
      // And it goes on as the original does from there.
      const twin = restored(copy.snapshot())
      const rest = later.map((wish, i) => command(i, wish))
      expect(applied(twin, 2, rest)).toEqual(applied(copy, 2, rest))
      expect(twin.digest()).toBe(copy.digest())
    }),
  )
})
