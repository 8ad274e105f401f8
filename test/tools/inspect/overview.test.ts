import { expect, it } from 'vitest'
import {
  clusterProblems,
  problemText,
  queueProblems,
  transactionProblems,
} from '../../../src/tools/inspect/index.ts'
import { QueueMonitor } from '../../../src/tools/inspect/queues/index.ts'

/** The queue after polls with these depths. */
function after(depths, { isStream = false, intervalMs = 2_000, monitor = new QueueMonitor() } = {}) {
  const poll = (ready, at) =>
    monitor.record(
      [{ row: { name: 'a', ready, consumers: 1, dead: 0 }, parts: [], isStream }],
      intervalMs * at,
    )
  return depths.map(poll).at(-1)[0]
}

it.each([
  ['rises steadily', [0, 2, 4, 6, 8, 10, 12], ['queue-growing']],
  ['rises in the steps of RabbitMQ', [0, 0, 0, 50, 50, 100, 100], ['queue-growing']],
  ['had one burst', [0, 900, 900, 900, 900, 900, 900], []],
  ['has only begun to rise', [0, 100, 200], []],
  ['has a few more messages', [0, 1, 1, 2, 2, 3, 3], []],
])('a queue that %s', (_, depths, codes) => {
  expect(queueProblems([after(depths)]).map(({ code }) => code)).toEqual(codes)
  expect(queueProblems([after(depths, { isStream: true })])).toEqual([])
})

it('finds growth also at the longest poll interval, but not across a longer gap', () => {
  const grows = (intervalMs) => after([0, 2, 4, 6, 8, 10, 12], { intervalMs }).isGrowing
  expect([grows(60_000), grows(600_000)]).toEqual([true, false])
})

it('estimates the time until a queue is empty, and keeps ten minutes of its history', () => {
  expect(after([100, 90, 80]).row).toMatchObject({ growth: -5, emptyInMs: 16_000 })
  const monitor = new QueueMonitor()
  monitor.historyOf(after([0], { monitor }))
  const { atMs, ready } = monitor.historyOf(after([...Array(1_000).keys()], { monitor }))
  expect([atMs.at(-1) - atMs[0], ready.length, ready.at(-1)]).toEqual([600_000, 301, 999])
})

it.each([
  [{ reason: 'committed', ageMs: 50 }, 0],
  [{ reason: 'committed', ageMs: 60_000 }, 1],
  [{ reason: 'compensating', ageMs: 50, error: 'refused' }, 1],
  [{ reason: 'abandoned', ageMs: 50 }, 1],
  [{ reason: 'under-way', ageMs: 60_000 }, 1],
  [{ reason: 'under-way', ageMs: 60_000, databases: [] }, 0],
])('the transaction %j makes %i problem', (row, count) => {
  expect(transactionProblems([{ id: 'a/1/1', databases: ['orders'], ...row }])).toHaveLength(count)
})

it('searches a problem by its kind and its names, not by the fields of its link', () => {
  const [problem] = queueProblems([{ row: { name: 'a"b', ready: 1, consumers: 0 } }])
  expect(problemText(problem)).toBe('no consumer\na"b')
})

it('does not count a member as down that only the console cannot reach', () => {
  const members = [true, false].map((isConnected) => ({
    address: `${isConnected}`,
    isReachable: false,
    isConnected,
    alarms: [],
  }))
  expect(clusterProblems({ members, groups: [] })).toMatchObject([{ code: 'member-down', address: 'false' }])
})

// Each poll has the messages that wait for a retry, and the totals of acknowledged and of failed deliveries.
it.each([
  ['begins to fail after many successes', '0 900 0, 5 910 10, 5 915 15', [false, false, true]],
  ['has always failed, and then has no delivery', '5 10 10, 5 10 10, 5 10 10', [true, true, true]],
  ['recovers while retries still wait', '5 10 10, 5 20 10, 5 30 10', [true, true, false]],
  ['has finished its retries', '5 10 10, 0 15 10', [true, false]],
  ['succeeds at each first retry', '0 0 0, 5 20 10, 5 40 20', [false, false, false]],
  ['fails on one message', '0 0 0, 1 2 2, 1 3 3', [false, false, false]],
  ['fails across a restart of the broker', '5 90 90, 5 0 0, 5 5 5, 5 9 9', [true, false, false, true]],
])('a consumer that %s', (_, polls, expected) => {
  const monitor = new QueueMonitor()
  const reported = polls.split(', ').map((poll, at) => {
    const [retrying, acknowledged, failed] = poll.split(' ').map(Number)
    const group = { row: { name: 'a', ready: 0, retrying }, totals: { acknowledged, failed } }
    return queueProblems(monitor.record([group], 10_000 * at)).some(({ code }) => code === 'consumer-failing')
  })
  expect(reported).toEqual(expected)
})

// Each poll is as above.
it.each([
  ['has no retries', {}, '0 0 0, 0 9 0', [false, false]],
  ['is reported as failing', {}, '5 10 10, 5 10 10', [false, false]],
  ['has retries on a broker without statistics', {}, '5 0 0, 5 0 0, 5 0 0', [true, true, true]],
  [
    'had a burst of failures before the first poll',
    {},
    '50 900 50, 50 900 50, 50 900 50',
    [true, true, true],
  ],
  ['has retries, and then a period of successes', {}, '1 0 0, 1 10 1, 1 20 1', [true, true, false]],
  ['is ordered and holds a message', { partitions: 4, unacked: 1 }, '0 5 0, 0 5 0', [true, true]],
  ['is ordered and idle', { partitions: 4, unacked: 0 }, '0 5 0', [false]],
])('whether it is unknown if consumers are failing, for a queue that %s', (_, more, polls, expected) => {
  const monitor = new QueueMonitor()
  const reported = polls.split(', ').map((poll, at) => {
    const [retrying, acknowledged, failed] = poll.split(' ').map(Number)
    const group = { row: { name: 'a', ready: 0, retrying, ...more }, totals: { acknowledged, failed } }
    return monitor.record([group], 10_000 * at)[0].mayBeFailing
  })
  expect(reported).toEqual(expected)
})
