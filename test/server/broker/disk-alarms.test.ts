import { expect, it } from 'vitest'
import { DiskAlarms } from '../../../src/server/broker/cluster/disk-alarms.ts'

/** Members that reach each other by function calls, on a clock that only `run` advances. */
function membersOf(...ids) {
  let nowMs = 0
  const cluster = { ids }
  const join = (id) => {
    const member = { isLow: false, isRunning: true, measurements: 0, alarms: [] }
    const group = (name, listener) => {
      Object.assign(member, { name, listener })
      return { send: (to, payload) => cluster[to].listener.message(id, payload) }
    }
    member.exchange = new DiskAlarms(
      { identity: { nodeId: id }, group },
      { monotonicMs: () => nowMs },
      {
        members: () => ({
          voters: cluster.ids.map((id) => ({ id, address: `${id}:1` })),
          outgoing: [],
          learners: [],
        }),
        measure: () => void member.measurements++,
        isLowOnDisk: () => member.isLow,
        changed: (addresses) => void member.alarms.push(addresses.join()),
      },
    )
    return member
  }
  for (const id of ids) cluster[id] = join(id)
  cluster.run = (ms) => {
    for (const endMs = nowMs + ms; nowMs < endMs; nowMs += 25)
      for (const id of ids) if (cluster[id].isRunning) cluster[id].exchange.tick()
  }
  return cluster
}

it('an alarm reaches all other members within a tick, and lasts until it is cleared', () => {
  const { a, b, c, run } = membersOf('a', 'b', 'c')
  b.isLow = true
  run(50)
  expect([a.alarms, b.alarms, c.alarms]).toEqual([['b:1'], [], ['b:1']])
  run(60_000)
  expect(a.alarms).toEqual(['b:1'])
  expect(a.measurements).toBe(61)
  b.isLow = false
  run(50)
  expect(a.alarms).toEqual(['b:1', ''])
})

it.each([
  ['hangs', 5_000, () => undefined],
  ['crashes', 25, ({ a }) => a.listener.disconnected('b')],
  ['is removed', 25, (cluster) => Object.assign(cluster, { ids: ['a'] })],
])('the alarm of a member that %s ends within %i ms', (_, ms, happen) => {
  const cluster = membersOf('a', 'b')
  cluster.b.isLow = true
  cluster.run(50)
  cluster.b.isRunning = false
  happen(cluster)
  cluster.run(ms)
  expect(cluster.a.alarms).toEqual(['b:1', ''])
})

it('format 1 is one byte in the peer group "mq disk alarms"', () => {
  const { a, run } = membersOf('a', 'b')
  expect(a.name).toBe('mq disk alarms')
  for (const state of [1, 0]) {
    a.listener.message('b', Uint8Array.of(state))
    run(25)
  }
  expect(a.alarms).toEqual(['b:1', ''])
})
