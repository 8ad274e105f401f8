import { describe, expect, test } from 'vitest'
import { sharedLogModel, threePhaseCommitModel, twoPhaseCommitModel } from '../../../sim/models/index.ts'
import {
  ClusterSystem,
  describePath,
  Explorer,
  randomPlan,
  Simulation,
  Tally,
} from '../../../sim/simulator/index.ts'
import { effort } from '../../effort.ts'

const SEEDS = Math.ceil(300 * effort)

describe.each([twoPhaseCommitModel, threePhaseCommitModel])('$about', (model) => {
  test('keeps its invariants and terminates under node, disk and network faults', () => {
    const tally = new Tally(model)
    for (let seed = 0; seed < SEEDS; seed++)
      tally.add(seed, new Simulation(model, randomPlan(model, 'swarm', seed)).run())
    const { violations, coverage } = tally.summary()
    expect(violations).toEqual([])
    for (const counter of model.counters) expect(coverage[counter], counter).toBeGreaterThan(SEEDS / 3)
  })

  test('keeps them in every order in which things can happen to one transaction', () => {
    const system = new ClusterSystem(model, { operations: 1, waits: 0, crashes: 1, copies: 0, breaks: 0 })
    const explorer = new Explorer(system)
    explorer.advance()
    expect(explorer.violation && describePath(system, explorer.violation.path)).toBeUndefined()
    expect(explorer.waiting).toBe(0)
  })
})

describe('a decision that the last agent rolls back', () => {
  const model = twoPhaseCommitModel

  test('is an abort for all, among others that commit', () => {
    for (let seed = 0; seed < SEEDS / 6; seed++) {
      const plan = randomPlan(model, 'swarm', seed, { rolledBackOneIn: 3 })
      expect(new Simulation(model, plan).run().violation, `seed ${seed}`).toBeUndefined()
    }
  })

  test('is an abort for all in every order in which things can happen', () => {
    const exploration = { ...model.exploration, settings: { rolledBackOneIn: 1 } }
    const system = new ClusterSystem({ ...model, exploration })
    const explorer = new Explorer(system)
    explorer.advance()
    expect(explorer.violation && describePath(system, explorer.violation.path)).toBeUndefined()
    expect(explorer.waiting).toBe(0)
  })
})

test('coordinators that replace each other, gone or only slow, decide as one', () => {
  const tally = new Tally(sharedLogModel)
  for (let seed = 0; seed < SEEDS; seed++)
    tally.add(seed, new Simulation(sharedLogModel, randomPlan(sharedLogModel, 'swarm', seed)).run())
  const { violations, coverage } = tally.summary()
  expect(violations).toEqual([])
  for (const counter of sharedLogModel.counters)
    expect(coverage[counter], counter).toBeGreaterThan(SEEDS / 20)
})

test('three-phase commit with nothing but time-outs is caught disagreeing', () => {
  const found = new Set<string | undefined>()
  for (let seed = 0; seed < 100; seed++) {
    const plan = randomPlan(threePhaseCommitModel, 'swarm', seed, { termination: 'time-out' })
    found.add(new Simulation(threePhaseCommitModel, plan).run().violation?.invariant)
  }
  expect(found).toContain('T1 all decide alike')
})
