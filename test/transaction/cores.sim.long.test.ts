import { expect, it } from 'vitest'
import { barrierModel } from '../../sim/models/barrier/barrier-model.ts'
import { outboxModel, sqliteModel } from '../../sim/models/files/files-model.ts'
import { sagaModel, tccModel } from '../../sim/models/saga/saga-model.ts'
import { type Model, randomPlan, Simulation, Tally } from '../../sim/simulator/index.ts'
import { effort, firstSeed } from '../effort.ts'

const SEEDS = Math.ceil(100 * effort)

it.each<[string, Model]>([
  ['steps of a saga end as a whole, each once', sagaModel],
  ['steps that reserve first end as a whole, each once', tccModel],
  ['a barrier lets each call through once, and none after its cancel', barrierModel],
  ['files commit all or none, and keep what was committed', sqliteModel],
  ['events of commits are handled once, and no others', outboxModel],
])('%s, under faults of processes, disks and network', (_, model) => {
  const tally = new Tally(model)
  for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++) {
    const result = new Simulation(model, randomPlan(model, 'swarm', seed)).run()
    expect(
      result.violation,
      `npm run sim -- --protocol ${model.name} --seed ${seed} --shrink`,
    ).toBeUndefined()
    tally.add(seed, result)
  }
  const { coverage } = tally.summary()
  for (const counter of model.counters) expect(coverage[counter], counter).toBeGreaterThan(0)
})
