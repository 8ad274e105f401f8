import { describe, expect, test } from 'vitest'
import { raftModel } from '../../../src/models/index.ts'
import { RaftCluster } from '../../../src/models/raft/raft-cluster.ts'
import { below, type Fault, randomPlan, Simulation, seededRandom } from '../../../src/sim/index.ts'
import { effort } from '../../effort.ts'

const ROUNDS = Math.ceil(60 * effort)
const SETTLED_MS = 2_000
const STALL_MS = 200
const STALL_EVERY_MS = 500

/** Shows who leads. */
class OpenCluster extends RaftCluster {
  /** The leader of the latest term, if it has committed anything in it. */
  get leader(): number {
    const statuses = this.nodes.map(({ log }) => log.status())
    const term = Math.max(...statuses.map(({ epoch }) => epoch))
    return statuses.findIndex(
      ({ role, epoch, commitIndex, lastIndex }) =>
        role === 'leader' && epoch === term && commitIndex === lastIndex,
    )
  }
}

/** Three nodes with the default times, on a good network. */
function begin(
  seed: number,
  lastsMs: number,
  faults: readonly Fault[],
): { simulation: Simulation; cluster: OpenCluster } {
  let cluster: OpenCluster | undefined
  const model = {
    ...raftModel,
    transport: 'connections' as const,
    chaosMs: lastsMs,
    begin: (run: ConstructorParameters<typeof RaftCluster>[0]) => {
      cluster = new OpenCluster(run)
      return cluster
    },
  }
  const settings = { nodes: 3, founders: 3, snapshotAfter: 1000, unrest: 0, options: {} }
  const plan = { ...randomPlan(raftModel, 'calm', seed), nodes: 3, settings, faults, operations: [] }
  return { simulation: new Simulation(model, plan), cluster: cluster! }
}

/** How long the group is without a leader that can commit after these faults hit the one that it has. */
function gapMs(seed: number, faultsOf: (leader: number) => readonly Fault[]): number {
  const before = begin(seed, 10_000, [])
  while (before.simulation.nowMs < SETTLED_MS) before.simulation.next()
  const { leader } = before.cluster
  const { simulation, cluster } = begin(seed, 10_000, faultsOf(leader))
  while (simulation.nowMs < SETTLED_MS || cluster.leader === leader || cluster.leader < 0) simulation.next()
  return simulation.nowMs - SETTLED_MS
}

function gaps(faultsOf: (leader: number) => readonly Fault[]): { median: number; longest: number } {
  const all = Array.from({ length: ROUNDS }, (_, seed) => gapMs(seed, faultsOf))
  const sorted = all.toSorted((one, other) => one - other)
  return { median: sorted[ROUNDS >> 1]!, longest: sorted.at(-1)! }
}

describe('with the default options', () => {
  test('a killed leader is replaced in a tenth of a second, because its connections close; after a split vote within a second', () => {
    const { median, longest } = gaps((leader) => [
      { kind: 'crash', atMs: SETTLED_MS, forMs: 5_000, nodes: [leader] },
      { kind: 'reset', atMs: SETTLED_MS, forMs: 1, nodes: [leader] },
    ])
    expect(median).toBeLessThan(150)
    expect(longest).toBeLessThan(1_000)
  })

  test('a leader that only falls silent is replaced in less than a second, and within two at worst', () => {
    const { median, longest } = gaps((leader) => [
      { kind: 'pause', atMs: SETTLED_MS, forMs: 5_000, nodes: [leader] },
    ])
    expect(median).toBeLessThan(800)
    expect(longest).toBeLessThan(2_000)
  })

  test('repeated stalls of 200 ms depose no leader', () => {
    const random = seededRandom('stalls')
    const lastsMs = 600_000 * effort
    const faults = Array.from({ length: lastsMs / STALL_EVERY_MS }, (_, at): Fault => {
      return { kind: 'pause', atMs: at * STALL_EVERY_MS, forMs: STALL_MS, nodes: [below(random, 3)] }
    })
    const { simulation } = begin(1, lastsMs, faults)
    expect(simulation.run().seen['election']).toBe(1)
  })
})
