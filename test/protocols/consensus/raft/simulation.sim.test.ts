import { describe, expect, test } from 'vitest'
import { raftModel } from '../../../../sim/models/raft/raft-model.ts'
import {
  ClusterSystem,
  describePath,
  Explorer,
  randomPlan,
  Simulation,
  Tally,
} from '../../../../sim/simulator/index.ts'
import { effort } from '../../../effort.ts'

/** Minimum share of the runs in which each event must occur; with few seeds, half of it is enough. */
const SHARES: Readonly<Record<string, number>> = {
  election: 0.99,
  'entries read back': 0.8,
  'snapshot installed': 0.2,
  'voters changed': 0.15,
  'entries truncated': 0.05,
  'unknown outcome': 0.005,
}

describe('Election Safety, nothing lost, a linearizable map, and progress after healing', () => {
  test.each([
    ['raft swarm', raftModel, 'swarm', 200],
    ['raft lost-disks', raftModel, 'lost-disks', 50],
  ] as const)('%s', (_title, model, profile, runs) => {
    const seeds = Math.ceil(runs * effort)
    const tally = new Tally(model)
    for (let seed = 0; seed < seeds; seed++) {
      const result = new Simulation(model, randomPlan(model, profile, seed)).run()
      const repeat = `npm run sim -- --protocol ${model.name} --profile ${profile} --seed ${seed} --shrink`
      expect(result.violation, repeat).toBeUndefined()
      tally.add(seed, result)
    }
    const { coverage } = tally.summary()
    for (const counter of model.counters)
      expect(coverage[counter], counter).toBeGreaterThanOrEqual(Math.floor((SHARES[counter]! * seeds) / 2))
  })

  test('in every order in which one election and one write can go', () => {
    const system = new ClusterSystem(raftModel)
    const explorer = new Explorer(system)
    explorer.advance()
    expect(explorer.violation && describePath(system, explorer.violation.path)).toBeUndefined()
    expect(explorer.unseen).toEqual([])
    expect(explorer.states).toBeGreaterThan(10_000)
  })
})
