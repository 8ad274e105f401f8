import { expect, it } from 'vitest'
import { mqModel } from '../../src/models/index.ts'
import { randomPlan, Simulation, Tally } from '../../src/sim/index.ts'
import { effort } from '../effort.ts'

/** In such a share of the runs it must happen, or the others prove little; with few seeds half of it is enough. */
const SHARES: Readonly<Record<string, number>> = {
  election: 0.99,
  redelivery: 0.8,
  'dead letter': 0.8,
  'snapshot installed': 0.2,
  'entries truncated': 0.04,
  'unknown outcome': 0.002,
}

it('delivers all that it confirmed, in order, and marks what comes again, alone and on three servers, whatever befalls them', () => {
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
