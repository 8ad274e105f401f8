import { describe, expect, test } from 'vitest'
import { multiPaxosModel } from '../../../sim/models/multi-paxos/multi-paxos-model.ts'
import { raftModel } from '../../../sim/models/raft/raft-model.ts'
import { zabModel } from '../../../sim/models/zab/zab-model.ts'
import { randomPlan, Simulation } from '../../../sim/simulator/index.ts'
import { effort } from '../../effort.ts'

const SEEDS = Array.from({ length: Math.ceil(6 * effort) }, (_, seed) => seed)
const PROFILES = ['slow-disks', 'slowest-disks', 'slow-links', 'partial-links']
const FOREVER_MS = 600_000

/** A group with the default options under lasting conditions, whose faults the test injects. */
function group(protocol, seed, nodes, lasting = {}) {
  const profile = { faults: [], demands: 'progress', lasting }
  const model = { ...protocol, transport: 'connections', chaosMs: FOREVER_MS, profiles: { calm: profile } }
  const settings = { nodes, founders: nodes, snapshotAfter: 1000, unrest: 0, options: {} }
  const plan = { ...randomPlan(protocol, 'calm', seed), nodes, settings, operations: [] }
  const simulation = new Simulation(model, plan)
  const statuses = () => simulation.cluster.nodes.map(({ log }) => log.status())
  const pass = (ms, isDone = () => false) => {
    const endMs = simulation.nowMs + ms
    while (simulation.nowMs < endMs && !isDone() && simulation.next());
    expect(simulation.result().violation).toBeUndefined()
  }
  return {
    simulation,
    pass,
    all: Array.from({ length: nodes }, (_, node) => node),
    epoch: () => Math.max(...statuses().map(({ epoch }) => epoch)),
    inject: (kind, fault) => simulation.inject({ kind, atMs: simulation.nowMs, forMs: FOREVER_MS, ...fault }),
    /** Waits for a leader, other than `former`, that has committed its whole log. */
    leaderWithin(ms, former = -1) {
      const leader = () =>
        statuses().findIndex(
          ({ role, commitIndex, lastIndex }, node) =>
            role === 'leader' && commitIndex === lastIndex && node !== former,
        )
      pass(ms, () => leader() >= 0)
      expect(leader(), `a leader within ${ms} ms, seed ${seed}`).toBeGreaterThanOrEqual(0)
      return leader()
    },
  }
}

describe.each([raftModel, zabModel, multiPaxosModel])('$name', (protocol) => {
  test.each(PROFILES)('keeps its invariants and commits in time under the profile %s', (profile) => {
    for (const seed of SEEDS) {
      const { violation } = new Simulation(protocol, randomPlan(protocol, profile, seed)).run()
      const repeat = `npm run sim -- --protocol ${protocol.name} --profile ${profile} --seed ${seed}`
      expect(violation, repeat).toBeUndefined()
    }
  })

  test.each([
    [{ syncMs: 300 }, 8_000],
    [{ syncMs: 1_000 }, 30_000],
    [{ delayMs: 100 }, 5_000],
  ])('elects a leader, keeps it and replaces it with %j', (lasting, withinMs) => {
    for (const seed of SEEDS) {
      const { leaderWithin, pass, epoch, inject } = group(protocol, seed, seed % 2 ? 5 : 3, lasting)
      leaderWithin(withinMs)
      pass(3_000)
      const [leader, settled] = [leaderWithin(withinMs), epoch()]
      pass(2_000)
      expect(epoch(), `seed ${seed}`).toBe(settled)
      inject('crash', { nodes: [leader] })
      leaderWithin(withinMs, leader)
    }
  })

  test('fails over at the normal speed again after the backoff', () => {
    for (const seed of SEEDS) {
      const { leaderWithin, pass, inject, all } = group(protocol, seed, 3)
      const messageType = { raft: 'VoteGranted', zab: 'ACKEPOCH', 'multi-paxos': 'Promise' }[protocol.name]
      inject('lost-type', { nodes: [], messageType, forMs: 5_000 })
      for (const node of all) inject('slow-disk', { nodes: [node], amount: 3_000, forMs: 5_000 })
      pass(5_000)
      const leader = leaderWithin(10_000)
      pass(200)
      inject('pause', { nodes: [leader] })
      leaderWithin(1_600, leader)
    }
  })

  test.each(['partition', 'one-way'])(
    'a former leader that only one member hears blocks no election: %s',
    (kind) => {
      for (const seed of SEEDS) {
        const { leaderWithin, pass, epoch, inject, all } = group(protocol, seed, 5)
        const former = leaderWithin(2_000)
        const [, ...others] = all.filter((node) => node !== former)
        inject(kind, { nodes: [former], others })
        leaderWithin(15_000, former)
        pass(3_000)
        const settled = epoch()
        pass(3_000)
        expect(epoch(), `seed ${seed}`).toBe(settled)
      }
    },
  )

  test('on a slow link, a read does not wait for the round of an earlier one to return', () => {
    const { simulation, leaderWithin, pass } = group(protocol, 0, 3, { delayMs: 100 })
    const node = simulation.cluster.nodes[leaderWithin(5_000)]
    const answered = []
    node.answerRead = (id) => answered.push(id)
    node.read(1, 'key')
    pass(1)
    node.read(2, 'key')
    pass(150)
    expect(answered).toEqual([])
    pass(140)
    expect(answered).toEqual([1, 2])
  })
})

test('Multi-Paxos candidates that hear only one acceptor each do not keep preempting the majority', () => {
  for (const seed of SEEDS) {
    const { leaderWithin, pass, epoch, inject } = group(multiPaxosModel, seed, 5)
    inject('one-way', { nodes: [1, 2, 4], others: [3] })
    inject('one-way', { nodes: [0, 2, 3], others: [4] })
    expect(leaderWithin(6_000)).toBeLessThan(3)
    pass(3_000)
    const settled = epoch()
    pass(3_000)
    expect(epoch(), `seed ${seed}`).toBe(settled)
  }
})

test.each([200, 300, 1_000])(
  'Raft replaces a killed leader within two terms if a sync takes %i ms',
  (syncMs) => {
    for (const seed of SEEDS) {
      const { leaderWithin, pass, epoch, inject } = group(raftModel, seed, 3, { syncMs })
      leaderWithin(30_000)
      pass(5_000)
      const [leader, before] = [leaderWithin(30_000), epoch()]
      inject('crash', { nodes: [leader] })
      leaderWithin(30_000, leader)
      expect(epoch() - before, `seed ${seed}`).toBeLessThanOrEqual(2)
    }
  },
)
