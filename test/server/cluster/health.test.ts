import { expect, test } from 'vitest'
import { clusterError } from '../../../src/server/cluster/errors.ts'
import { collectReports, membersHealth, quorumsWithout } from '../../../src/server/cluster/peers/index.ts'

const named = (ids) => [...ids].map((id) => ({ id, address: `${id}:1` }))

/** The reports of connected members that have applied entry 100 of both groups, which a leads. */
function reportsOf(ids, mq = {}) {
  const groupOf = (id, name, { voters = ids, outgoing = '', learners = '' }) => ({
    name,
    role: id === 'a' ? 'leader' : 'follower',
    leader: 'a',
    epoch: 1,
    commitIndex: 100,
    appliedIndex: 100,
    voters: named(voters),
    outgoing: named(outgoing),
    learners: named(learners),
  })
  const reportOf = (id) => ({
    nodeId: id,
    groups: [groupOf(id, 'coordination', {}), groupOf(id, 'mq', mq)],
    peers: [...ids].map((id) => ({ id, connected: true })),
  })
  return new Map([...ids].map((id) => [id, reportOf(id)]))
}

const mqOf = (reports, id) => reports.get(id).groups[1]

const lostWithout = (id, reports, earlier = reports) =>
  quorumsWithout(id, reports, earlier)
    .filter(({ remaining, needed }) => remaining < needed)
    .map(({ group, problems }) => `${group}: ${problems}`)

test('a member votes only if it does in every group, by the view of each leader', () => {
  const reports = reportsOf('cab', { voters: 'abd', learners: 'c' })
  Object.assign(mqOf(reports, 'c'), { voters: [], learners: [], commitIndex: 0, appliedIndex: 40 })
  const rows = membersHealth(reports).map(({ id, vote, groups }) => [id, vote, groups.mq.role, groups.mq.lag])
  expect(rows).toEqual([
    ['c', 'partial', 'learner', 60],
    ['a', 'yes', 'voter', 0],
    ['b', 'yes', 'voter', 0],
    ['d', 'leaving', 'voter', null],
  ])
})

test.each([
  ['lags by 1 entries', (reports) => Object.assign(mqOf(reports, 'c'), { appliedIndex: 99 })],
  ['knows no leader', (reports) => Object.assign(mqOf(reports, 'c'), { leader: undefined })],
  ['has not opened the group', (reports) => reports.get('c').groups.pop()],
  ['has a hung disk', (reports) => Object.assign(reports.get('c'), { diskHungMs: 5_000 })],
  ['does not respond', (reports) => reports.delete('c')],
])('of three members, only the one that %s can stop', (problem, spoil) => {
  const reports = reportsOf('abc')
  expect(lostWithout('a', reports)).toEqual([])
  spoil(reports)
  expect(lostWithout('a', reports)).toContain(`mq: c:1 ${problem}`)
  expect(lostWithout('c', reports)).toEqual([])
})

test('followers that reach only their leader are no quorum', () => {
  const reports = reportsOf('abc')
  reports.get('b').peers[2].connected = false
  expect(lostWithout('a', reports)).toContain('mq: c:1 is not connected to the others')
  expect(lostWithout('b', reports)).toEqual([])
})

test('a learner does not count, and joint consensus needs both majorities', () => {
  expect(lostWithout('a', reportsOf('abc', { voters: 'ab', learners: 'c' }))).toEqual(['mq: '])
  expect(lostWithout('a', reportsOf('abc', { outgoing: 'ab' }))).toEqual(['mq: '])
  expect(lostWithout('a', reportsOf('a'))).toEqual(['coordination: ', 'mq: '])
})

test('a voter need not have what was committed during the check', () => {
  const reports = reportsOf('abc')
  Object.assign(mqOf(reports, 'a'), { commitIndex: 500, appliedIndex: 500 })
  expect(lostWithout('a', reports, reportsOf('abc'))).toEqual([])
})

test('reports come from members that the first server does not know, and not from another server at an address', async () => {
  const all = reportsOf('abcde')
  const ask = async ([id]) => {
    if (id === 'e') throw clusterError('CLUSTER_UNKNOWN', 'no answer')
    return id === 'd' ? { ...all.get(id), nodeId: 'empty' } : all.get(id)
  }
  expect([...(await collectReports(reportsOf('ab').get('a'), ask)).keys()]).toEqual(['a', 'b', 'c'])
})
