import { describe, expect, test } from 'vitest'
import { registerModel } from '../../../sim/models/index.ts'
import { FAULTS, type Model, PROFILES, randomPlan, SURVIVABLE } from '../../../sim/simulator/index.ts'

const SEEDS = Array.from({ length: 150 }, (_, seed) => seed)
const LOSES_DISK = ['wiped-disk', 'old-disk']

describe('a plan', () => {
  test('is plain JSON', () => {
    const plan = randomPlan(registerModel(), 'swarm', 1)
    expect(JSON.parse(JSON.stringify(plan))).toEqual(plan)
  })

  test('has every kind of fault in some runs and not in others', () => {
    const plans = SEEDS.map((seed) => randomPlan(registerModel(), 'lost-disks', seed))
    for (const kind of Object.keys(FAULTS)) {
      const having = plans.filter(({ faults }) => faults.some((fault) => fault.kind === kind)).length
      expect(having, kind).toBeGreaterThan(SEEDS.length / 5)
      expect(having, kind).toBeLessThan(SEEDS.length)
    }
  })

  test('ends every fault before everything is healed', () => {
    const model = registerModel()
    const faults = SEEDS.flatMap((seed) => randomPlan(model, 'swarm', seed).faults)
    expect(Math.max(...faults.map(({ atMs, forMs }) => atMs + forMs))).toBeLessThanOrEqual(model.chaosMs)
  })

  test('loses the disks or processes of no more nodes than the protocol tolerates, if it must make progress', () => {
    const five: Model = {
      ...(registerModel() as Model),
      nodes: [5],
      spare: () => 2,
      profiles: {
        replaced: { ...PROFILES['swarm']!, faults: [...SURVIVABLE, 'wiped-disk', 'old-disk'] },
      },
    }
    const impaired = SEEDS.map((seed) => {
      const { faults, gone } = randomPlan(five, 'replaced', seed)
      const lost = faults.filter(({ kind }) => LOSES_DISK.includes(kind)).flatMap(({ nodes }) => nodes)
      return new Set([...lost, ...gone]).size
    })
    expect(Math.max(...impaired)).toBe(2)
    const all = SEEDS.flatMap((seed) => randomPlan(five, 'lost-disks', seed).faults)
    expect(
      new Set(all.filter(({ kind }) => LOSES_DISK.includes(kind)).flatMap(({ nodes }) => nodes)).size,
    ).toBe(5)
  })
})
