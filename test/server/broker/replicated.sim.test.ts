import { expect, it } from 'vitest'
import { mqModel } from '../../../sim/models/index.ts'
import { randomPlan, Simulation, Tally } from '../../../sim/simulator/index.ts'
import { effort } from '../../effort.ts'

/**
 * Minimum fraction of runs in which each event must occur for the test to be meaningful. With few seeds, half of it
 * suffices.
 */
const SHARES: Readonly<Record<string, number>> = {
  election: 0.99,
  redelivery: 0.8,
  'dead letter': 0.8,
  'snapshot installed': 0.2,
  'entries truncated': 0.04,
  'unknown outcome': 0.002,
}

it('delivers all confirmed messages in order and marks redeliveries, on one and on three servers, under all faults', () => {
  const seeds = Math.ceil(100 * effort)
  const tally = new Tally(mqModel)
  for (let seed = 0; seed < seeds; seed++) {
    const result = new Simulation(mqModel, randomPlan(mqModel, 'swarm', seed)).run()
    expect(result.violation, `npm run sim -- --protocol mq --seed ${seed} --shrink`).toBeUndefined()
    tally.add(seed, result)
  }
  const { coverage } = tally.summary()
  for (const counter of mqModel.counters)
    expect(coverage[counter], counter).toBeGreaterThanOrEqual(Math.floor((SHARES[counter]! * seeds) / 2))
}, 600_000)
