import { describe, expect, test } from 'vitest'
import { type RegisterBug, registerModel } from '../../../sim/models/index.ts'
import { type Plan, randomPlan, recordRun, Simulation, shrink } from '../../../sim/simulator/index.ts'

const BUGS = ['answers early', 'claims early', 'takes any order'] as const

function firstFailing(bug: RegisterBug): Plan {
  const model = registerModel(bug)
  for (let seed = 0; ; seed++) {
    const plan = randomPlan(model, 'swarm', seed)
    if (new Simulation(model, plan).run().violation) return plan
  }
}

describe.each(BUGS)('a run in which the register %s', (bug) => {
  const model = registerModel(bug)
  const failing = firstFailing(bug)
  const original = new Simulation(model, failing).run()

  test('is repeated from its decisions alone, without the seed', () => {
    const listed = recordRun(model, failing)
    const replayed = new Simulation(model, {
      ...JSON.parse(JSON.stringify(listed)),
      seed: failing.seed,
    }).run()
    expect(replayed).toEqual(original)
  })

  test('comes down to a handful of decisions, none of which can be spared', () => {
    const { plan, decisions } = shrink(model, failing)
    const stillFails = (changed: Partial<Plan>): boolean =>
      new Simulation(model, { ...plan, ...changed }).run().violation?.invariant ===
      original.violation!.invariant
    expect(stillFails({})).toBe(true)
    expect(decisions).toBeLessThanOrEqual(10)
    expect(plan.nodes - (plan.absent?.length ?? 0)).toBeLessThanOrEqual(2)
    const without = <Item>(items: readonly Item[], at: number): Item[] => items.filter((_, i) => i !== at)
    for (const at of plan.faults.keys()) expect(stillFails({ faults: without(plan.faults, at) })).toBe(false)
    for (const at of plan.operations.keys())
      expect(stillFails({ operations: without(plan.operations, at) })).toBe(false)
    const fates = Object.entries(plan.fates!)
    for (const at of fates.keys())
      expect(stillFails({ fates: Object.fromEntries(without(fates, at)) })).toBe(false)
  })
})
