import { expect, test } from 'vitest'
import { paxosModel } from '../../../../sim/models/paxos/paxos-model.ts'
import {
  ClusterSystem,
  describePath,
  Explorer,
  randomPlan,
  Simulation,
  Tally,
} from '../../../../sim/simulator/index.ts'
import { effort } from '../../../effort.ts'

const SEEDS = Math.ceil(300 * effort)

test('one value is chosen in each decision under node, disk and network faults', () => {
  const tally = new Tally(paxosModel)
  for (let seed = 0; seed < SEEDS; seed++)
    tally.add(seed, new Simulation(paxosModel, randomPlan(paxosModel, 'swarm', seed)).run())
  const { violations, coverage } = tally.summary()
  expect(violations).toEqual([])
  for (const counter of paxosModel.counters) expect(coverage[counter], counter).toBeGreaterThan(SEEDS / 3)
})

test('and in every order that the first steps of two proposers can have', () => {
  const system = new ClusterSystem(paxosModel)
  const explorer = new Explorer(system, effort < 1 ? 11 : 14)
  explorer.advance()
  expect(explorer.violation && describePath(system, explorer.violation.path)).toBeUndefined()
  expect(explorer.unseen).toEqual([])
})
