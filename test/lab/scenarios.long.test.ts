import { describe, expect, test } from 'vitest'
import { SCENARIOS, yAt } from '../../sim/models/lab/index.ts'
import { WORDS } from '../../web/lab/page/dictionary.js'
import { run as simulate } from './runs.ts'

const runs = new Map()

/** Simulates each run once for all tests of this file. */
function run(name, seed = 1) {
  const key = `${name}/${seed}`
  if (!runs.has(key)) runs.set(key, simulate(name, seed))
  return runs.get(key)
}

const locks = (nodes) => nodes.slice(1).map(({ isLocked }) => isLocked)
const counts = (nodes) => nodes.slice(1).map(({ count }) => count)
const chosen = (nodes) => nodes.map((node) => node.chosen)
const committed = (nodes) =>
  nodes.map(({ entries, commitIndex }) =>
    entries.map(({ index, text }) => (index <= commitIndex ? text : '')).join(''),
  )
const values = (nodes) => nodes.map(({ entries }) => entries.map(({ text }) => text).join(''))
const names = (sent) => [...new Set(sent.map((label) => label.replace(/\(.*/, '')))]

describe.each(SCENARIOS)('$name', ({ name, group }) => {
  test('reaches each of its steps at a moment of its own, and has a caption for each', () => {
    const scenes = run(name)
    for (const { steps } of scenes) {
      expect(steps.filter(({ atMicros }) => atMicros === undefined)).toEqual([])
      expect(new Set(steps.map(({ atMicros }) => atMicros)).size).toBe(steps.length)
      expect(steps.length > 0).toBe(group !== 'protocols')
    }
    const { scenes: texts = [{ steps: {} }] } = WORDS.en.scenarios[name]
    expect(texts.map(({ steps }) => Object.keys(steps))).toEqual(
      scenes.map(({ steps }) => steps.map((step) => step.name)),
    )
  })

  test('has a diagram in which time runs down and no two labels overlap', () => {
    for (const { spaceTime } of run(name)) {
      const { arrows, notes, ticks } = spaceTime
      expect(arrows.length).toBeGreaterThan(2)
      expect(arrows.filter(({ sentY, receivedY }) => receivedY <= sentY)).toEqual([])
      expect(notes.filter(({ y }, place) => y - notes[place - 1]?.y < 15)).toEqual([])
      expect(
        notes.filter(({ atMicros, y }) => yAt(ticks, atMicros) < y || yAt(ticks, atMicros - 1) > y),
      ).toEqual([])
    }
  })
})

test('the dictionary has texts for exactly the scenarios that exist', () => {
  expect(Object.keys(WORDS.en.scenarios)).toEqual(SCENARIOS.map(({ name }) => name))
})

describe('the protocols, with any seed', () => {
  const seeds = [0, 1, 2]

  test.each([
    ['raft', ['RequestVote', 'VoteGranted', 'AppendEntries', 'AppendEntriesAck']],
    ['zab', ['NOTIFICATION', 'CEPOCH', 'NEWEPOCH', 'ACKEPOCH', 'NEWLEADER', 'PROPOSE', 'ACK', 'COMMIT']],
    ['multi-paxos', ['Prepare', 'Promise', 'Accept', 'Accepted']],
  ])('%s elects a leader and commits what a client writes', (name, messages) => {
    for (const seed of seeds) {
      const [{ end, sent, violation }] = run(name, seed)
      expect([committed(end), violation], `seed ${seed}`).toEqual([['abc', 'abc', 'abc'], undefined])
      expect(names(sent)).toEqual(expect.arrayContaining(messages))
    }
  })

  test('paxos chooses one of two values', () => {
    for (const seed of seeds) {
      const [{ end, sent }] = run('paxos', seed)
      expect(chosen(end).join(''), `seed ${seed}`).toMatch(/^(aaa|bbb)$/)
      expect(names(sent)).toEqual(expect.arrayContaining(['Prepare', 'Promise', 'Accept', 'Accepted']))
    }
  })

  test.each([
    ['2pc', 'keep their locks until the coordinator is back', true],
    ['3pc', 'release their locks before the coordinator is back', false],
  ])('the participants of %s %s', (name, _, isLocked) => {
    for (const seed of seeds) {
      const [{ at }] = run(name, seed)
      expect(
        [200, 1_400, 2_500].map((ms) => locks(at(ms))),
        `seed ${seed}`,
      ).toEqual([
        [true, true],
        [isLocked, isLocked],
        [false, false],
      ])
    }
  })

  test('a URL of the release shows the same moment of the same run', () => {
    const [leader] = run('raft')[0].at(279.1)
    expect(leader.entries.map(({ text, isDurable }) => [text, isDurable])).toEqual([
      ['', true],
      ['a', true],
      ['b', true],
      ['c', false],
    ])
  })
})

describe('the outcome of', () => {
  test('paxos-livelock: nothing is chosen without backoff, and b with it', () => {
    const [livelock, backoff] = run('paxos-livelock')
    expect([chosen(livelock.end), livelock.results]).toEqual([[undefined, undefined, undefined], []])
    expect(livelock.sent).toContain('Prepare(15.3)')
    expect(backoff.results).toEqual(['executed b', 'executed b'])
  })

  test('paxos-order: the second value is chosen, and the first is never accepted', () => {
    const [{ end, results, sent }] = run('paxos-order')
    expect(sent.slice(0, 2)).toEqual(['Prepare(1.1)', 'Prepare(1.3)'])
    expect(sent.filter((label) => label.startsWith('Accept('))).toEqual(['Accept(1.3, b)'])
    expect([chosen(end), results]).toEqual([
      ['b', 'b', 'b'],
      ['executed b', 'executed b'],
    ])
  })

  test('zab-order: where Paxos chooses nothing, ZAB commits both writes in their order', () => {
    const [paxos, zab] = run('zab-order')
    expect(paxos.results).toEqual([])
    expect(zab.sent.slice(0, 2)).toEqual(['PROPOSE(1:1, a)', 'PROPOSE(1:2, b)'])
    expect([zab.results, committed(zab.end)]).toEqual([
      ['executed', 'executed'],
      ['ab', 'ab', 'ab'],
    ])
  })

  test('chosen-value: Paxos answers a to the proposal b, and the znode changes to b', () => {
    const [paxos, zab] = run('chosen-value')
    expect(paxos.sent).toEqual(expect.arrayContaining(['Promise(1.3, a)', 'Accept(1.3, a)']))
    expect(paxos.results).toEqual(['executed a', 'executed a'])
    const znodes = (nodes) => nodes.map(({ znode }) => `${znode.path} ${znode.value} ${znode.version}`)
    expect(znodes(zab.at('second'))).toEqual(Array(3).fill('/config a 0'))
    expect(znodes(zab.end)).toEqual(Array(3).fill('/config b 1'))
  })

  test('leader-crash: the survivors differ, and each protocol keeps the committed write and drops the other', () => {
    for (const { at, stepMs, end, results, violation } of run('leader-crash')) {
      expect([stepMs('crashed'), values(at('crashed'))]).toEqual([830, ['a', '', 'ab']])
      expect([results, values(end), committed(end), violation]).toEqual([
        ['executed', 'executed'],
        ['ac', 'ac', 'ac'],
        ['ac', 'ac', 'ac'],
        undefined,
      ])
    }
  })

  test('leader-crash: the counter of a zxid restarts in the new epoch, as in ZooKeeper', () => {
    const [, { end, sent }] = run('leader-crash')
    expect(end[0].entries.map(({ zxid, text }) => zxid + text)).toEqual(['1:0', '1:1a', '2:0', '2:1c'])
    expect([...new Set(sent.join().match(/\b2:\d+/g))]).toEqual(['2:0', '2:1'])
  })

  test('raft-figure-8: an entry on a majority is overwritten, unless an entry of the new term has followed it', () => {
    const [d, e] = run('raft-figure-8')
    for (const { at } of [d, e]) {
      const hasA = at('c').map(({ entries }) =>
        entries.some(({ text, isDurable }) => text === 'a' && isDurable),
      )
      expect([hasA, committed(at('c'))]).toEqual([[true, true, true, true, false], Array(5).fill('')])
    }
    expect([values(d.at('overwritten')), d.results, d.violation]).toEqual([Array(5).fill(''), [], undefined])
    expect([committed(e.at('kept')), e.violation]).toEqual([Array(5).fill('a'), undefined])
  })

  test.each(SCENARIOS.filter(({ group }) => group === 'raft'))(
    '$name: a node campaigns within one tick of the time that its timer has shown',
    ({ name }) => {
      for (const { spaceTime, at } of run(name)) {
        const campaigns = spaceTime.notes.filter(({ remark }) => remark?.type === 'campaigns')
        expect(campaigns).not.toEqual([])
        for (const { node, atMicros } of campaigns) {
          const lateMs = atMicros / 1000 - at(atMicros / 1000 - 0.01)[node].timer.expiresMs
          expect(lateMs).toBeGreaterThan(-0.01)
          expect(lateMs).toBeLessThan(20.01)
        }
      }
    },
  )

  test('2pc-blocking: a second transaction fails on the lock that the first holds', () => {
    const [{ at, end, results }] = run('2pc-blocking')
    expect(locks(at('conflict'))).toEqual([true, false])
    expect([results, counts(end)]).toEqual([
      ['not-executed', 'executed'],
      [97, 103],
    ])
  })

  test('2pc-single-point: both participants keep their locks until the coordinator restarts', () => {
    const [{ at, end }] = run('2pc-single-point')
    expect(locks(at('restarted'))).toEqual([true, true])
    expect([locks(end), counts(end)]).toEqual([
      [false, false],
      [100, 100],
    ])
  })

  test('2pc-inconsistency: three items are missing until COMMIT is resent', () => {
    const [{ at, end, violation }] = run('2pc-inconsistency')
    expect([counts(at('differ')), counts(end), violation]).toEqual([[97, 100], [97, 103], undefined])
  })

  test('2pc-fault-tolerance: one participant that is down aborts the transaction', () => {
    const [{ at, end, results }] = run('2pc-fault-tolerance')
    expect(locks(at('aborted'))).toEqual([true, false])
    expect([results, counts(end), locks(end)]).toEqual([['not-executed'], [100, 100], [false, false]])
  })

  test('3pc-split: the sides disagree, unless they wait for a majority', () => {
    const [split, quorum] = run('3pc-split')
    expect([split.violation, counts(split.end)]).toEqual(['T1 all decide alike', [97, 100]])
    expect(split.end.slice(1).map(({ records }) => records.map(({ type }) => type))).toEqual([
      expect.arrayContaining(['committed']),
      expect.arrayContaining(['aborted']),
    ])
    expect(locks(quorum.at(split.stepMs('aborted')))).toEqual([true, true])
    expect([quorum.violation, counts(quorum.end)]).toEqual([undefined, [97, 103]])
  })

  test('3pc-late-abort: a participant commits what the coordinator has aborted', () => {
    const [{ end, results, violation }] = run('3pc-late-abort')
    expect([results, counts(end)[0], violation]).toEqual([['not-executed'], 97, 'T1 all decide alike'])
  })

  test('cap: the isolated server refuses under CP, and answers with a stale count under AP', () => {
    const [cp, ap] = run('cap')
    const visitors = (nodes) => nodes.map(({ count }) => count)
    expect(cp.results).toEqual(['executed', 'executed', 'not-executed', 'not-executed'])
    expect([cp.at('cut'), cp.at('read'), cp.end].map(visitors)).toEqual([
      [1, 1, 1],
      [2, 2, 1],
      [2, 2, 2],
    ])
    expect(ap.results).toEqual(['executed', 'executed', 'executed', 'executed 2'])
    expect([ap.at('cut'), ap.at('read'), ap.end].map(visitors)).toEqual([
      [1, 1, 1],
      [2, 2, 2],
      [3, 3, 3],
    ])
  })

  test('lock-fencing: the stale write is accepted without the token check, and rejected with it', () => {
    const [unfenced, fenced] = run('lock-fencing')
    const writes = ({ end }) => end[3].writes.map(({ value, token }) => `${value}${token}`)
    expect(fenced.at('expired').map(({ token }) => token)).toEqual([undefined, 1, 2, undefined])
    expect([writes(unfenced), unfenced.violation]).toEqual([['b2', 'a1'], 'no stale write'])
    expect([writes(fenced), fenced.violation]).toEqual([['b2'], undefined])
    expect(fenced.results).toEqual(['executed', 'not-executed LOCK_FENCED_OFF'])
  })

  test('snowflake-clock: ids from the wall clock repeat, and those of fenbu increase', () => {
    const [clock, fenbu] = run('snowflake-clock')
    expect([clock.end[0].ids, clock.violation]).toEqual([
      ['5020·1·0', '5050·1·0', '5020·1·0'],
      'ids are unique',
    ])
    expect([fenbu.end[1].ids, fenbu.violation]).toEqual([
      ['5020·1·28', '5050·1·58', '5050·1·59', '5050·1·60'],
      undefined,
    ])
    expect(fenbu.results[3]).toBe('not-executed ID_CLOCK_BEHIND')
  })
})

test('the diagram shows a lost message without an end, and the time for which a link is cut', () => {
  const [{ spaceTime }] = run('2pc-inconsistency')
  const { y } = spaceTime.notes.find(({ text }) => text === 'COMMIT')
  expect(spaceTime.arrows.filter(({ sentY }) => sentY === y)).toEqual([
    { from: 0, to: 1, sentY: y, receivedY: expect.any(Number) },
    { from: 0, to: 2, sentY: y, receivedY: undefined },
  ])
  const cut = spaceTime.outages.filter(({ fromY, toY }) => fromY < y && y < toY)
  expect(cut.map(({ type, nodes }) => `${type} ${nodes}`)).toEqual(['partition 0,2', 'partition 1,2'])
})

test('the diagram leaves out the acknowledgements that only answer heartbeats', () => {
  const [{ spaceTime }] = run('raft')
  expect(spaceTime.notes.at(-1).atMicros).toBeLessThan(1_000_000)
})
