import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { load, snapshotOf } from '../../../sim/models/data-sets/snapshots.ts'
import { below, pick, seededRandom } from '../../../sim/simulator/index.ts'
import { CpMachine, Freshness } from '../../../src/server/data-sets/core/index.ts'
import { ALL, applyCp, operation, writeEntry } from './cp-entries.ts'

it('lists what a plain map holds, in the order of UTF-8, as it grows and shrinks', () => {
  const random = seededRandom(1)
  const [machine, plain] = [new CpMachine(), new Map<string, string>()]
  for (const deletions of [0.2, 0.99]) {
    for (let step = 0; step < 6_000; step++) {
      const key = `${pick(random, ['a', '\uff21', '😀'])}${below(random, 700)}`
      const value = below(random, 100) < deletions * 100 ? '' : `${step}`
      applyCp(machine, writeEntry([operation(key, value)]))
      if (value === '') plain.delete(key)
      else plain.set(key, value)
    }
    const sorted = [...plain].sort(([a], [b]) => Buffer.compare(Buffer.from(a), Buffer.from(b)))
    expect(machine.list('s', ALL).records.map(({ key, value }) => [key, value])).toEqual(sorted)
  }
})

it('a snapshot holds the state of its start, TTLs included', () => {
  const [machine, copy] = [new CpMachine(), new CpMachine()]
  applyCp(machine, writeEntry([operation('a', '1', { ttlMs: 50 }), operation('b', '2')]), 100)
  const [cursor, digest] = [machine.snapshot(), machine.digest()]
  applyCp(machine, writeEntry([operation('a', ''), operation('c', '3')]), 101)
  load(copy, snapshotOf({ snapshot: () => cursor, restore: () => copy.restore() }))
  expect([copy.digest(), copy.nextExpiryInMs, copy.list('s', ALL).records.length]).toEqual([digest, 50, 2])
})

it('hides expired keys at once, and removes them over several entries', () => {
  const machine = new CpMachine()
  const keys = Array.from({ length: 4_500 }, (_, at) => `k${1_000 + at}`)
  applyCp(machine, writeEntry(keys.map((key) => operation(key, '1', { ttlMs: 10 }))))
  applyCp(machine, new Uint8Array(0), 9)
  expect(machine.list('s', ALL).records).toHaveLength(4_500)
  applyCp(machine, new Uint8Array(0), 10)
  expect([machine.list('s', ALL).records, machine.get('s', 'k5499').records]).toEqual([[], []])
  expect(machine.changes('s', '', 1)?.records).toHaveLength(2_000)
  expect(applyCp(machine, writeEntry([operation('k5499', '2', { ifVersion: 0 })]), 10)).toMatchObject({
    changed: 1,
  })
  applyCp(machine, new Uint8Array(0), 10)
  expect([machine.nextExpiryInMs, machine.list('s', ALL).records.length]).toEqual([undefined, 1])
})

it('a watch that falls behind the history fails, but not because of another data set', () => {
  const machine = new CpMachine()
  applyCp(machine, writeEntry([operation('a', '1')], 'quiet'))
  const large = writeEntry([operation('a', '1'.repeat(2 ** 20))])
  for (let write = 0; write < 34; write++) applyCp(machine, large)
  applyCp(machine, writeEntry([operation('a', '2')], 'quiet'))
  expect(machine.changes('s', '', 1)).toBeUndefined()
  expect(machine.changes('s', '', 30)).toMatchObject({ hasMore: true, version: 31 })
  expect(machine.changes('quiet', '', 1)?.records).toMatchObject([{ value: '2' }])
})

it('staleness counts from the start of the last read barrier', () => {
  const freshness = new Freshness()
  const bounded = { maxStalenessMs: 1_000 }
  expect(freshness.needsBarrier(bounded, false, 0)).toBe(true)
  freshness.confirmed(5_000)
  expect([5_999, 6_000].map((nowMs) => freshness.needsBarrier(bounded, false, nowMs))).toEqual([false, true])
  expect([false, true].map((isBehind) => freshness.needsBarrier('sequential', isBehind, 0))).toEqual([
    false,
    true,
  ])
})

const { beginEntry } = JSON.parse(readFileSync(new URL('fixtures/data-sets-2.json', import.meta.url), 'utf8'))
const BEGIN = Uint8Array.from(Buffer.from(beginEntry, 'base64'))
const FIRST = 2 ** 48

it('version 2 of the log entry sets the first version, and earlier positions are refused, also after a snapshot', () => {
  const [machine, copy] = [new CpMachine(), new CpMachine()]
  for (const entry of [BEGIN, writeEntry([operation('a', '1')]), BEGIN]) applyCp(machine, entry)
  load(copy, snapshotOf(machine))
  for (const each of [machine, copy])
    expect([each.version, each.changes('other', '', FIRST - 1), each.changes('other', '', FIRST)]).toEqual([
      FIRST + 1,
      undefined,
      { records: [], hasMore: false, version: FIRST + 1 },
    ])
})

it('data that counts from 1 keeps its versions', () => {
  const machine = new CpMachine()
  for (const entry of [writeEntry([operation('a', '1')]), BEGIN]) applyCp(machine, entry)
  expect(machine.version).toBe(1)
})

it('restores leave room after a first version that their clock has not reached', () => {
  const versions = [1, 2].map((epoch) => {
    const machine = new CpMachine()
    applyCp(machine, BEGIN)
    machine.beginAfterRestore({ epoch })
    return machine.version
  })
  expect(versions[0]).toBeGreaterThan(FIRST + 2 ** 32)
  expect(versions[1]).toBeGreaterThan(versions[0])
})
