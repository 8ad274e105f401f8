import { describe, expect, test } from 'vitest'
import { multiPaxosModel } from '../../../sim/models/multi-paxos/multi-paxos-model.ts'
import { zabDatagramsModel, zabModel } from '../../../sim/models/zab/zab-model.ts'
import {
  ClusterSystem,
  describePath,
  Explorer,
  randomPlan,
  Simulation,
  Tally,
} from '../../../sim/simulator/index.ts'
import { effort } from '../../effort.ts'

/** The least share of the runs in which each situation occurs; with few seeds, half of it is enough. */
const SHARES = {
  election: 0.99,
  'entries read back': 0.7,
  'snapshot installed': 0.3,
  'entries truncated': 0.08,
  'value recovered': 0.1,
  'unknown outcome': 0.02,
  'value filtered': 0.005,
  'hole filled': 0.005,
}

describe('the invariants hold, the map is linearizable, and the group makes progress after healing', () => {
  test.each([
    ['zab swarm', zabModel, 'swarm', 60],
    ['zab-datagrams swarm', zabDatagramsModel, 'swarm', 40],
    ['zab lost-disks', zabModel, 'lost-disks', 12],
    ['multi-paxos swarm', multiPaxosModel, 'swarm', 100],
    ['multi-paxos lost-disks', multiPaxosModel, 'lost-disks', 12],
  ])('%s', (_title, model, profile, runs) => {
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
      expect(coverage[counter], counter).toBeGreaterThanOrEqual(Math.floor((SHARES[counter] * seeds) / 2))
  })
})

test.each([zabModel, multiPaxosModel])(
  '$name keeps its invariants in the first orders that the explorer tries',
  (model) => {
    const system = new ClusterSystem(model, { ...model.exploration.bounds, crashes: 1 })
    const explorer = new Explorer(system)
    explorer.advance(Math.ceil(8_000 * effort))
    expect(explorer.violation && describePath(system, explorer.violation.path)).toBeUndefined()
    expect(explorer.states).toBeGreaterThanOrEqual(8_000 * effort)
  },
)
