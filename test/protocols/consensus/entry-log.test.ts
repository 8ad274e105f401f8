import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { EntryLog } from '../../../src/protocols/consensus/common/entry-log.ts'
import { type Entry, NOTHING_RECOVERED, type RecoveredState } from '../../../src/protocols/consensus/index.ts'

function entryOf(index: number, epoch: number): Entry {
  return { type: 'data', index, epoch, wallMs: 0, leaseMs: index, data: new Uint8Array(index % 3) } as Entry
}

/** A log and its disk, kept in plain arrays. */
class Expected {
  entries: Entry[] = []
  disk: Entry[] = []
  base = 0
  /** The disk contents after each pending write. */
  writes: Entry[][] = []

  epochAt(index: number): number | undefined {
    if (index === 0 && this.base === 0) return 0
    return index < this.base ? undefined : this.entries[index - 1]?.epoch
  }

  /** Length of the prefix that is durable regardless of the pending writes. */
  get durableIndex(): number {
    const ahead = [this.disk, ...this.writes]
    const same = (index: number): boolean => ahead.every((disk) => disk[index] === this.entries[index])
    let index = 0
    while (index < this.entries.length && same(index)) index++
    return index
  }
}

const operations = fc.array(
  fc.oneof(
    fc.record({ do: fc.constant('append' as const), raise: fc.nat(2) }),
    fc.record({ do: fc.constantFrom('cut' as const, 'free' as const), at: fc.nat(30) }),
    fc.record({ do: fc.constantFrom('save' as const, 'written' as const) }),
  ),
  { maxLength: 60 },
)

describe('the log of a node', () => {
  test('tracks terms, the durable index and the entries in memory through appends, truncations and compactions', () => {
    fc.assert(
      fc.property(operations, (steps) => {
        const log = new EntryLog(NOTHING_RECOVERED, 500)
        const expected = new Expected()
        let epoch = 1
        let saved = 0
        let written = 0
        for (const step of steps) {
          const { lastIndex } = log
          if (step.do === 'append') {
            epoch += step.raise
            const entry = entryOf(lastIndex + 1, epoch)
            log.append(entry)
            expected.entries.push(entry)
          } else if (step.do === 'cut') {
            const after = Math.max(log.baseIndex, Math.min(step.at, lastIndex))
            log.truncateAfter(after)
            expected.entries.length = after
          } else if (step.do === 'free') {
            // A snapshot holds only what is durable.
            const upTo = Math.max(log.baseIndex, Math.min(step.at, log.durableIndex))
            log.free(upTo)
            expected.base = upTo
          } else if (step.do === 'save' && !log.isSaved) {
            const before = expected.writes.at(-1) ?? expected.disk
            const { truncateAfter = before.length, entries } = log.unsaved(++saved)
            expected.writes.push([...before.slice(0, truncateAfter), ...entries])
          } else if (step.do === 'written' && written < saved) {
            log.written(++written)
            expected.disk = expected.writes.shift()!
          }
          check(log, expected)
          check(log.clone(), expected)
        }
      }),
      { numRuns: 300 },
    )
  })

  test('finds where another log may still agree', () => {
    const log = new EntryLog(NOTHING_RECOVERED, 1e6)
    for (const [at, epoch] of [1, 1, 1, 4, 4, 5].entries()) log.append(entryOf(at + 1, epoch))
    expect(log.lastAtMost(6, 5)).toBe(6)
    expect(log.lastAtMost(9, 4)).toBe(5)
    expect(log.lastAtMost(5, 3)).toBe(3)
    expect(log.lastAtMost(3, 0)).toBe(0)
    log.free(4)
    // What is before the base is not known any more: only a snapshot helps.
    expect(log.lastAtMost(5, 3)).toBe(3)
  })

  test('starts without what a crash left behind a newer snapshot', () => {
    const tail = [entryOf(11, 2), entryOf(12, 2)]
    const recovered = { ...NOTHING_RECOVERED, snapshotIndex: 10, snapshotEpoch: 5, lastIndex: 12 }
    const leftover: RecoveredState = { ...recovered, lastEntry: tail[1], landmarks: [tail[0]!] }
    const log = new EntryLog(leftover, 1e6)
    expect([log.lastIndex, log.lastEpoch, log.durableIndex]).toEqual([10, 5, 10])
    expect(log.unsaved(1)).toEqual({ truncateAfter: 10, entries: [] })
  })
})

function check(log: EntryLog, expected: Expected): void {
  const { entries, base } = expected
  expect(log.lastIndex).toBe(entries.length)
  for (let index = 0; index <= entries.length + 1; index++)
    expect(log.epochAt(index), `epoch of ${index}`).toBe(expected.epochAt(index))
  expect(log.durableIndex).toBeLessThanOrEqual(expected.durableIndex)
  if (log.isSaved && expected.writes.length === 0) expect(log.durableIndex).toBe(entries.length)
  // What is not on disk yet cannot be read back.
  expect(log.memoryIndex).toBeLessThanOrEqual(log.durableIndex + 1)
  const from = Math.max(log.memoryIndex, base + 1)
  if (from <= entries.length) expect(log.slice(from, entries.length, 1e6)).toEqual(entries.slice(from - 1))
}
