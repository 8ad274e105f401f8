import { describe, expect, test } from 'vitest'
import { type Register, type RegisterBug, registerModel } from '../../../sim/models/index.ts'
import {
  type Cluster,
  type Run,
  type RunResult,
  randomPlan,
  Simulation,
  type TraceEvent,
} from '../../../sim/simulator/index.ts'
import { effort } from '../../effort.ts'

const SEEDS = Math.ceil(200 * effort)

function runSeed(bug: RegisterBug, seed: number): RunResult {
  const model = registerModel(bug)
  return new Simulation(model, randomPlan(model, 'swarm', seed)).run()
}

describe('a simulated run', () => {
  test('is determined by its seed', () => {
    expect(runSeed('none', 7)).toEqual(runSeed('none', 7))
    expect(runSeed('none', 7).digest).not.toBe(runSeed('none', 8).digest)
  })

  test('goes event by event, and takes faults that were not planned', () => {
    const model = registerModel()
    const events: TraceEvent[] = []
    const plan = randomPlan(model, 'calm', 1)
    const simulation = new Simulation(model, plan, { watch: (_at, moment) => void events.push(moment) })
    while (simulation.nowMs < 1_000) expect(simulation.next()).toBe(true)
    simulation.inject({ kind: 'crash', atMs: simulation.nowMs, forMs: 500, nodes: [0] })
    expect(events.at(-1)).toEqual({ type: 'died', node: 0 })
    expect(simulation.run()).toMatchObject({ violation: undefined, faults: { crash: 1 } })
    expect(events.filter((moment) => moment.type === 'started' && moment.node === 0).length).toBe(2)
  })

  test('demands progress once everything is healed: an answer, and nothing left undecided', () => {
    const changed = (change: Partial<Cluster<Register>>): RunResult => {
      const original = registerModel()
      const begin = (run: Run<Register>): Cluster<Register> => {
        const cluster = original.begin(run)
        return Object.assign(cluster, change)
      }
      const model = { ...original, begin }
      return new Simulation(model, randomPlan(model, 'calm', 1)).run()
    }
    expect(changed({}).violation).toBeUndefined()
    const stuck = { invariant: 'progress after healing', atMs: 5_000 }
    expect(changed({ isSettled: () => false }).violation).toMatchObject(stuck)
    const silent = { tick: () => {}, receive: () => {}, written: () => {}, request: () => {} }
    expect(
      changed({ start: () => silent, isSettled: () => true, checkNode: () => {} }).violation,
    ).toMatchObject(stuck)
  })

  test('finds nothing wrong with a protocol that is right', () => {
    for (let seed = 0; seed < SEEDS; seed++)
      expect(runSeed('none', seed).violation, `seed ${seed}`).toBeUndefined()
  })

  test.each(['answers early', 'claims early', 'takes any order'] as const)('finds that it %s', (bug) => {
    const found = Array.from({ length: SEEDS }, (_, seed) => runSeed(bug, seed).violation)
    expect(found.filter(Boolean).length).toBeGreaterThan(0)
  })
})
