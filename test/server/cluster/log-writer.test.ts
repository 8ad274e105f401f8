import { expect, test } from 'vitest'
import { LogWriter } from '../../../src/server/cluster/log-writer.ts'

/** A stream whose writes complete when the test says so. */
function heldStream() {
  const ends = []
  return { write: (_write, end) => void ends.push(end), complete: () => ends.shift()() }
}

test('reports writes in their order, each once both of its streams have it', () => {
  const [entries, journal] = [heldStream(), heldStream()]
  const writer = new LogWriter(entries, journal, expect.unreachable)
  const written = []
  const vote = { records: [Uint8Array.of(1, 2, 3)] }
  writer.persist({ id: 1, entries: [], hardState: Uint8Array.of(1), journal: vote }, () => written.push(1))
  writer.persist({ id: 2, entries: [], journal: vote }, () => written.push(2))
  expect(writer.bytes).toBe(7)

  journal.complete()
  journal.complete()
  expect(written).toEqual([])
  entries.complete()
  expect([written, writer.bytes]).toEqual([[1, 2], 0])
})
