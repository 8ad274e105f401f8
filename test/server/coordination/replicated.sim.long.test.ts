import { expect, it } from 'vitest'
import { treeModel } from '../../../sim/models/index.ts'
import { randomPlan, Simulation, Tally } from '../../../sim/simulator/index.ts'
import { effort, firstSeed } from '../../effort.ts'

/** Minimum share of the runs in which each event must occur; with few seeds, half of it is enough. */
const SHARES: Readonly<Record<string, number>> = {
  election: 0.99,
  'session moved': 0.8,
  event: 0.7,
  'snapshot installed': 0.3,
  'session ended': 0.2,
  'entries truncated': 0.1,
  'row cut short': 0.01,
}

it('keeps its guarantees to clients that move between servers, under random faults', () => {
  const seeds = Math.ceil(100 * effort)
  const tally = new Tally(treeModel)
  for (let seed = firstSeed; seed < firstSeed + seeds; seed++) {
    const result = new Simulation(treeModel, randomPlan(treeModel, 'swarm', seed)).run()
    expect(result.violation, `npm run sim -- --protocol tree --seed ${seed} --shrink`).toBeUndefined()
    tally.add(seed, result)
  }
  const { coverage } = tally.summary()
  for (const counter of treeModel.counters)
    expect(coverage[counter], counter).toBeGreaterThanOrEqual(Math.floor((SHARES[counter]! * seeds) / 2))
}, 600_000)
