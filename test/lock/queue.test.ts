import { describe, expect, it } from 'vitest'
import { type LockMode, type QueueEntry, statusOf } from '../../src/lock/core/index.ts'

/** A digit is a place that asks for one of so many permits. */
const queue = (text: string): readonly QueueEntry[] => {
  const kinds: Readonly<Record<string, LockMode>> = { x: 'exclusive', s: 'shared' }
  return [...text].map((letter, at) => {
    const kind = kinds[letter]
    return kind ? { id: `${letter}${at}`, kind } : { id: `p${at}`, kind: 'permit', permits: Number(letter) }
  })
}

/** What each place of a queue has, or whom it waits for. */
function told(text: string): readonly string[] {
  const entries = queue(text)
  return entries.map(({ id }) => {
    const now = statusOf(entries, id)
    return now.state === 'waiting' ? `${now.until} ${now.behind.map((entry) => entry.id)}` : now.state
  })
}

describe('a queue', () => {
  it('gives an exclusive lock to the first, and lets each wait for the one before it', () => {
    expect(told('xxx')).toEqual(['held', 'left x0', 'left x1'])
  })

  it('lets readers in together until a writer came, and wakes them together when it leaves', () => {
    expect(told('ssxssx')).toEqual(['held', 'held', 'left s1', 'left x2', 'left x2', 'left s4'])
  })

  it('gives out permits; the first who waits looks at all holders, the others at the one before them', () => {
    expect(told('22222')).toEqual(['held', 'held', 'left p0,p1', 'passed p2', 'passed p3'])
  })

  it('refuses who names another number of permits than the first, and lets nobody pass it meanwhile', () => {
    expect(told('13')).toEqual(['held', 'refused'])
    expect(told('51551')).toEqual(['held', 'refused', 'left p1', 'left p1', 'refused'])
  })

  it('does not take whoever is not in it for a holder', () => {
    expect(statusOf(queue('x'), 'other')).toEqual({ state: 'gone' })
  })
})
