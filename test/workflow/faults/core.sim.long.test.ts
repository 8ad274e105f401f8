import { expect, it } from 'vitest'
import { workflowModel } from '../../../sim/models/workflow/workflow-model.ts'
import { randomPlan, Simulation, shortfallsOf, Tally } from '../../../sim/simulator/index.ts'
import { effort, firstSeed } from '../../effort.ts'

const SEEDS = Math.ceil(1_200 * effort)
/** After this many seeds, the gate stops as soon as its runs have covered every fault at every write. */
const SEEDS_MIN = effort < 1 ? 100 : SEEDS
/** The seeds of the deep run take longer than the default limit. */
const TIMEOUT_MS = SEEDS * 3_000

it('each effect remains once or is undone, with faults, signals and cancellations at every write', {
  timeout: TIMEOUT_MS,
}, () => {
  const tally = new Tally(workflowModel)
  const shortfalls = () => shortfallsOf(workflowModel, tally.summary())
  for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++) {
    const result = new Simulation(workflowModel, randomPlan(workflowModel, 'swarm', seed)).run()
    expect(result.violation, `npm run sim -- --protocol workflow --seed ${seed} --shrink`).toBeUndefined()
    tally.add(seed, result)
    if (seed - firstSeed + 1 >= SEEDS_MIN && shortfalls().length === 0) break
  }
  expect(shortfalls()).toEqual([])
})

it('a worker in which a result was lost retries the step after it has failed in another', () => {
  const plan = randomPlan(workflowModel, 'swarm', 950_477_785)
  expect(new Simulation(workflowModel, plan).run().violation).toBeUndefined()
})
