import { describe, expect, test } from 'vitest'
import { multiPaxosModel } from '../../../sim/models/multi-paxos/multi-paxos-model.ts'
import { raftModel } from '../../../sim/models/raft/raft-model.ts'
import { zabModel } from '../../../sim/models/zab/zab-model.ts'
import { below, type Fault, randomPlan, Simulation, seededRandom } from '../../../sim/simulator/index.ts'
import { WRITE_MICROS } from '../../../sim/simulator/run/fault-decisions.ts'
import { effort } from '../../effort.ts'

const ROUNDS = Math.ceil(40 * effort)
const SETTLED_MS = 2_000
const STALL_MS = 200
const STALL_EVERY_MS = 500

/** The leader of the latest epoch, if it has committed its whole log; otherwise -1. */
function leaderOf(cluster): number {
  const statuses = cluster.nodes.map(({ log }) => log.status())
  const latest = Math.max(...statuses.map(({ epoch }) => epoch))
  return statuses.findIndex(
    ({ role, epoch, commitIndex, lastIndex }) =>
      role === 'leader' && epoch === latest && commitIndex === lastIndex,
  )
}

/** Three nodes with the default times, on a good network. */
function begin(protocol, seed: number, lastsMs: number, faults: readonly Fault[], overrides = {}) {
  let cluster: unknown
  const model = {
    ...protocol,
    transport: 'connections',
    chaosMs: lastsMs,
    begin: (run) => {
      cluster = protocol.begin(run)
      return cluster
    },
  }
  const settings = { nodes: 3, founders: 3, snapshotAfter: 1000, unrest: 0, options: {} }
  const plan = { ...randomPlan(protocol, 'calm', seed), nodes: 3, settings, faults, operations: [] }
  return { simulation: new Simulation(model, { ...plan, ...overrides }), cluster }
}

/** How long the group is without a leader that can commit after these faults hit the one that it has. */
function gapMs(protocol, seed: number, faultsOf: (leader: number) => readonly Fault[]): number {
  const before = begin(protocol, seed, 10_000, [])
  while (before.simulation.nowMs < SETTLED_MS) before.simulation.next()
  const leader = leaderOf(before.cluster)
  const { simulation, cluster } = begin(protocol, seed, 10_000, faultsOf(leader))
  while (simulation.nowMs < SETTLED_MS || [leader, -1].includes(leaderOf(cluster))) simulation.next()
  return simulation.nowMs - SETTLED_MS
}

function gaps(protocol, faultsOf: (leader: number) => readonly Fault[]): { median: number; longest: number } {
  const all = Array.from({ length: ROUNDS }, (_, seed) => gapMs(protocol, seed, faultsOf))
  const sorted = all.toSorted((one, other) => one - other)
  return { median: sorted[ROUNDS >> 1]!, longest: sorted.at(-1)! }
}

/** Kills the leader and makes every later write take `syncMs`. Returns the outcome five seconds later. */
function failOverOnSlowDisks(protocol, seed: number, syncMs: number) {
  // Without random latencies, competing candidates keep their relative timing, as they do on real disks.
  const constantLatency = { fates: {} }
  const before = begin(protocol, seed, 10_000, [], constantLatency)
  while (before.simulation.nowMs < SETTLED_MS) before.simulation.next()
  const nodes = [leaderOf(before.cluster)]
  const lasting = { atMs: SETTLED_MS, forMs: 7_000 }
  const amount = Math.round((syncMs * 1000) / WRITE_MICROS)
  const faults: Fault[] = [
    { kind: 'crash', ...lasting, nodes },
    { kind: 'reset', ...lasting, forMs: 1, nodes },
    ...[0, 1, 2].map((node): Fault => ({ kind: 'slow-disk', ...lasting, nodes: [node], amount })),
  ]
  const { simulation, cluster } = begin(protocol, seed, 10_000, faults, constantLatency)
  while (simulation.nowMs < SETTLED_MS + 5_000) expect(simulation.next()).toBe(true)
  return {
    epochs: latestEpoch(cluster) - latestEpoch(before.cluster),
    hasNewLeader: ![...nodes, -1].includes(leaderOf(cluster)),
  }
}

function latestEpoch(cluster): number {
  return Math.max(...cluster.nodes.map(({ log }) => log.status().epoch))
}

describe.each([raftModel, zabModel, multiPaxosModel])('$name with the default options', (protocol) => {
  test('a killed leader is replaced in a tenth of a second, because its connections close; after a split vote within a second', () => {
    const { median, longest } = gaps(protocol, (leader) => [
      { kind: 'crash', atMs: SETTLED_MS, forMs: 5_000, nodes: [leader] },
      { kind: 'reset', atMs: SETTLED_MS, forMs: 1, nodes: [leader] },
    ])
    expect(median).toBeLessThan(150)
    expect(longest).toBeLessThan(1_000)
  })

  test('a leader that only falls silent is replaced in less than a second, and within two at worst', () => {
    const { median, longest } = gaps(protocol, (leader) => [
      { kind: 'pause', atMs: SETTLED_MS, forMs: 5_000, nodes: [leader] },
    ])
    expect(median).toBeLessThan(800)
    expect(longest).toBeLessThan(2_000)
  })

  test.each([50, 100])('a killed leader is replaced within two elections if a sync takes %i ms', (syncMs) => {
    // Multi-Paxos partitions the ballots among the nodes, so one election skips several.
    const epochsMax = protocol === multiPaxosModel ? 7 : 2
    for (let seed = 0; seed < ROUNDS; seed++) {
      const { epochs, hasNewLeader } = failOverOnSlowDisks(protocol, seed, syncMs)
      expect(epochs, `seed ${seed}`).toBeLessThanOrEqual(epochsMax)
      expect(hasNewLeader, `seed ${seed}`).toBe(true)
    }
  })

  test('repeated stalls of 200 ms depose no leader', () => {
    const random = seededRandom('stalls')
    const lastsMs = 240_000 * effort
    const faults = Array.from({ length: lastsMs / STALL_EVERY_MS }, (_, at): Fault => {
      return { kind: 'pause', atMs: at * STALL_EVERY_MS, forMs: STALL_MS, nodes: [below(random, 3)] }
    })
    const { simulation } = begin(protocol, 1, lastsMs, faults)
    expect(simulation.run().seen['election']).toBe(1)
  })
})
