import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { entryOf, statusOf } from '../../src/lock/core/index.ts'
import { Compactions } from '../../src/lock/engines/mysql/compactions.ts'
import { replay, stateLine } from '../../src/lock/engines/mysql/journal.ts'
import { JournalPrefix } from '../../src/lock/engines/mysql/journal-prefixes.ts'
import { effort, firstSeed } from '../effort.ts'

const RUNS = { seed: firstSeed, numRuns: 800 * effort }
const START_US = 1_800_000_000_000_000
const LABELS = ['exclusive', 'shared', 'permit2']

const ids = fc.integer({ min: 0, max: 8 }).map(String)
const ttls = fc.integer({ min: 1, max: 60 })
const additions = fc.record({
  entry: ids.map((id) => entryOf(id, LABELS[id % LABELS.length])),
  ttlMs: ttls,
  isTry: fc.boolean(),
})
const changes = fc.record({
  remove: fc.array(ids, { maxLength: 2 }),
  renew: fc.dictionary(ids, ttls, { maxKeys: 2 }),
  add: fc.uniqueArray(additions, { maxLength: 3, selector: ({ entry }) => entry.id }),
})

/** Times can go back, because a statement that has waited for the row carries the time of its start. */
const histories = fc
  .array(fc.tuple(fc.integer({ min: -10_000, max: 20_000 }), changes), {
    minLength: 1,
    maxLength: 30,
    size: 'max',
  })
  .map((steps) => {
    let atUs = START_US
    return steps.map(([stepUs, change]) => {
      atUs += stepUs
      return [atUs, change]
    })
  })

const textOf = (lines) =>
  lines
    .map(
      ([atUs, change]) =>
        `${JSON.stringify([atUs, { remove: [], grant: [], renew: {}, add: [], ...change }])}\n`,
    )
    .join('')
const stateAfter = (lines) => replay(textOf(lines))
const always = (check) => fc.assert(fc.property(histories, check), RUNS)
const adding = (id, ttlMs) => ({ add: [{ entry: entryOf(id, 'exclusive'), ttlMs, isTry: false }] })

describe('the journal of a queue', () => {
  it('has the same state after the compaction of any prefix', () => {
    always((lines) => {
      const whole = stateAfter(lines)
      for (let at = 0; at <= lines.length; at++)
        expect(replay(stateLine(stateAfter(lines.slice(0, at))) + textOf(lines.slice(at)))).toEqual(whole)
    })
  })

  it('has the same state and digest if it is read in two parts', () => {
    always((lines) => {
      const whole = new JournalPrefix(textOf(lines))
      for (let at = 0; at <= lines.length; at++) {
        const continued = new JournalPrefix(
          textOf(lines.slice(at)),
          new JournalPrefix(textOf(lines.slice(0, at))),
        )
        expect([continued.bytes, continued.state, continued.digest()]).toEqual([
          whole.bytes,
          whole.state,
          whole.digest(),
        ])
      }
    })
  })

  it('gives each new entry a token above all earlier ones, and not below the clock', () => {
    always((lines) => {
      let highest = 0
      let before = []
      for (const [at, [atUs]] of lines.entries()) {
        const { entries } = stateAfter(lines.slice(0, at + 1))
        for (const { id, token } of entries) {
          if (before.some((old) => old.id === id && old.token === token)) continue
          expect(Number(token)).toBeGreaterThan(Math.max(highest, atUs - 1))
          highest = Number(token)
        }
        before = entries
      }
    })
  })

  it('is not changed by the retry of an enqueue, a removal or a renewal', () => {
    always((lines) => {
      const [atUs, change] = lines.at(-1)
      for (const part of ['add', 'remove', 'renew']) {
        const once = [...lines.slice(0, -1), [atUs, { [part]: change[part] }]]
        expect(stateAfter([...once, once.at(-1)])).toEqual(stateAfter(once))
      }
    })
  })

  it('adds a try-lock only if it is granted', () => {
    always((lines) => {
      const atUs = lines.at(-1)[0]
      for (const label of LABELS) {
        const entriesWith = (isTry) =>
          stateAfter([...lines, [atUs, { add: [{ entry: entryOf('new', label), ttlMs: 1, isTry }] }]]).entries
        const isGranted = statusOf(entriesWith(false), 'new').state === 'held'
        expect(statusOf(entriesWith(true), 'new').state).toBe(isGranted ? 'held' : 'gone')
      }
    })
  })

  it('does not shorten a lease for a renewal that has waited for the row', () => {
    const renewal = { renew: { a: 100 } }
    const lines = [
      [START_US, adding('a', 100)],
      [START_US + 50_000, renewal],
      [START_US + 10_000, renewal],
    ]
    expect(stateAfter(lines).entries).toMatchObject([{ ends: START_US / 1_000 + 150 }])
  })

  it('does not bring an expired entry back for a renewal', () => {
    const lines = [
      [START_US, adding('a', 100)],
      [START_US + 100_000, { renew: { a: 100 } }],
    ]
    expect(stateAfter(lines).entries).toEqual([])
  })

  it('is read in version 1 of its format', () => {
    const journal = `{"token":1800000000000007,"entries":[{"id":"a","kind":"shared","token":"1800000000000007","ends":1800000009000}]}
[1800000000000005,{"remove":[],"grant":[],"renew":{"a":10000},"add":[{"entry":{"id":"b","kind":"exclusive"},"ttlMs":500,"isTry":false}]}]
`
    expect(replay(journal).entries).toEqual([
      { id: 'a', kind: 'shared', token: '1800000000000007', ends: 1_800_000_010_000 },
      { id: 'b', kind: 'exclusive', token: '1800000000000008', ends: 1_800_000_000_500 },
    ])
  })
})

it('journals stay short if a process writes more queues in turn than it keeps compactions', () => {
  const compactions = new Compactions(20)
  const line = textOf([[START_US, {}]])
  const journals = Array(50).fill('')
  for (let round = 0; round < 100; round++)
    for (const [queue, journal] of journals.entries()) {
      const { bytes, state } = compactions.take(String(queue))
      journals[queue] = state + journal.slice(bytes) + line
      compactions.plan(String(queue), new JournalPrefix(journals[queue]))
    }
  expect(Math.max(...journals.map(({ length }) => length))).toBeLessThan(20 * line.length)
})
