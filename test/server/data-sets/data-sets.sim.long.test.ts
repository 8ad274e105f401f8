import { expect, it } from 'vitest'
import { apDataModel, cpDataModel } from '../../../sim/models/index.ts'
import { type Model, randomPlan, Simulation, Tally } from '../../../sim/simulator/index.ts'
import { effort, firstSeed } from '../../effort.ts'

it.each<[string, Model, string, number, string[]]>([
  ['CP histories are linearizable', cpDataModel, 'swarm', 40, ['snapshot installed']],
  ['AP replicas converge and lose no update', apDataModel, 'swarm', 60, [...apDataModel.counters]],
  ['AP replicas converge after restores', apDataModel, 'lost-disks', 60, ['restored', 'full transfer']],
])('%s, under crashes, partitions and clock jumps', (_, model, profile, seeds, counters) => {
  const tally = new Tally(model)
  for (let seed = firstSeed; seed < firstSeed + seeds * effort; seed++) {
    const result = new Simulation(model, randomPlan(model, profile, seed)).run()
    const replay = `npm run sim -- --protocol ${model.name} --profile ${profile} --seed ${seed} --shrink`
    expect(result.violation, replay).toBeUndefined()
    tally.add(seed, result)
  }
  for (const counter of counters) expect(tally.summary().coverage[counter], counter).toBeGreaterThan(0)
})
