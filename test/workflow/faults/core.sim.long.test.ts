import { expect, it } from 'vitest'
import { workflowModel } from '../../../sim/models/workflow/workflow-model.ts'
import { randomPlan, Simulation, shortfallsOf, Tally } from '../../../sim/simulator/index.ts'
import { effort, firstSeed } from '../../effort.ts'

const SEEDS = Math.ceil(1_200 * effort)
/** The deep run has four times the seeds of the gate, which take longer than the default limit. */
const TIMEOUT_MS = SEEDS * 3_000

it('each effect remains once or is undone, with faults, signals and cancellations at every write', {
  timeout: TIMEOUT_MS,
}, () => {
  const tally = new Tally(workflowModel)
  for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++) {
    const result = new Simulation(workflowModel, randomPlan(workflowModel, 'swarm', seed)).run()
    expect(result.violation, `npm run sim -- --protocol workflow --seed ${seed} --shrink`).toBeUndefined()
    tally.add(seed, result)
  }
  expect(shortfallsOf(workflowModel, tally.summary())).toEqual([])
})

it('a worker in which a result was lost retries the step after it has failed in another', () => {
  const plan = randomPlan(workflowModel, 'swarm', 950_477_785)
  expect(new Simulation(workflowModel, plan).run().violation).toBeUndefined()
})
