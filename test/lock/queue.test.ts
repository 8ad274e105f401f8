import { describe, expect, it } from 'vitest'
import { type LockMode, type QueueEntry, statusOf } from '../../src/lock/core/index.ts'

/** A digit is an entry that requests one of that many permits. */
const queue = (text: string): readonly QueueEntry[] => {
  const kinds: Readonly<Record<string, LockMode>> = { x: 'exclusive', s: 'shared' }
  return [...text].map((letter, at) => {
    const kind = kinds[letter]
    return kind ? { id: `${letter}${at}`, kind } : { id: `p${at}`, kind: 'permit', permits: Number(letter) }
  })
}

/** The status of each entry of a queue: held, or the entries that it waits for. */
function statuses(text: string): readonly string[] {
  const entries = queue(text)
  return entries.map(({ id }) => {
    const now = statusOf(entries, id)
    return now.state === 'waiting' ? `${now.until} ${now.behind.map((entry) => entry.id)}` : now.state
  })
}

describe('a queue', () => {
  it('gives an exclusive lock to the first entry, and lets each waiter watch its predecessor', () => {
    expect(statuses('xxx')).toEqual(['held', 'removed x0', 'removed x1'])
  })

  it('admits readers together up to the first writer, and wakes the later ones together when it leaves', () => {
    expect(statuses('ssxssx')).toEqual([
      'held',
      'held',
      'removed s1',
      'removed x2',
      'removed x2',
      'removed s4',
    ])
  })

  it('grants permits; the first waiter watches all holders, the others their predecessor', () => {
    expect(statuses('22222')).toEqual(['held', 'held', 'removed p0,p1', 'granted p2', 'granted p3'])
  })

  it('refuses an entry with another number of permits than the head, and grants none behind it', () => {
    expect(statuses('13')).toEqual(['held', 'refused'])
    expect(statuses('51551')).toEqual(['held', 'refused', 'removed p1', 'removed p1', 'refused'])
  })

  it('does not treat a missing entry as a holder', () => {
    expect(statusOf(queue('x'), 'other')).toEqual({ state: 'gone' })
  })
})
