import { describe, expect, test } from 'vitest'
import { type RegisterBug, registerModel, twoPhaseCommitModel } from '../../../sim/models/index.ts'
import {
  type Bounds,
  type ClusterState,
  ClusterSystem,
  describePath,
  type ExploredModel,
  Explorer,
  type Fingerprint,
  type ModelTypes,
} from '../../../sim/simulator/index.ts'
import { courier } from './courier.ts'

function explored<T extends ModelTypes>(model: ExploredModel<T>) {
  const system = new ClusterSystem(model)
  const explorer = new Explorer(system)
  explorer.advance()
  return { system, explorer }
}

describe('the example', () => {
  test('is visited to its end if it is right, and everything that must be seen was seen', () => {
    const { violation, waiting, unseen } = explored(registerModel()).explorer
    expect({ violation, waiting, unseen }).toEqual({ violation: undefined, waiting: 0, unseen: [] })
  })

  test.each([
    ['answers early', 'what was answered stays: 1, later 0'],
    ['claims early', 'a backup has what it claimed: node 1: 1, has 0'],
    ['takes any order', 'a backup has what it claimed: node 1: 2, has 1'],
  ] satisfies [RegisterBug, string][])('is violated if it %s', (bug, reason) => {
    expect(explored(registerModel(bug)).explorer.violation?.reason).toBe(reason)
  })

  test('describes each action of a counterexample with its outputs', () => {
    const { system, explorer } = explored(registerModel('claims early'))
    expect(describePath(system, explorer.violation!.path)).toMatchInlineSnapshot(`
      "1. client 0 asks node 0
            node 0 writes 1
      2. node 0: a write is durable
            client 0 receives: executed 1
      3. node 0 times out
            0 -> 1: copy {"version":1}
      4. node 1 gets from 0: copy {"version":1}
            node 1 writes 1
            1 -> 0: copied {"version":1}
      5. node 0 gets from 1: copied {"version":1}"
    `)
  })
})

describe('what can happen', () => {
  const seen = (bounds: Partial<Bounds>, given?: Parameters<typeof courier>[1]): readonly string[] => {
    const model = courier(bounds, given)
    const { unseen, violation } = explored(model).explorer
    expect(violation).toBeUndefined()
    return model.counters.filter((counter) => !unseen.includes(counter))
  }

  test('messages overtake each other, and arrive twice if that is asked for', () => {
    expect(seen({})).toEqual(['out of order'])
    expect(seen({ copies: 1 })).toEqual(['out of order', 'twice'])
  })

  test('connections keep the order, and may break', () => {
    expect(seen({ copies: 1 }, { transport: 'connections' })).toEqual([])
    expect(seen({ breaks: 1 }, { transport: 'connections' })).toEqual(['broken'])
  })

  test('a crash keeps any prefix of the pending writes', () => {
    const writes = ['restarted with 0 writes', 'restarted with 1 writes', 'restarted with 2 writes']
    expect(seen({ crashes: 1 })).toEqual(['out of order', ...writes])
  })
})

test('fingerprints distinguish all distinct states', () => {
  const { system, explorer } = explored(courier({ crashes: 1, copies: 1 }))
  const seen = new Set<string>()
  for (const left = [...system.starts]; left.length > 0; ) {
    const state = left.pop()!
    const text = JSON.stringify([
      state.nodes.map(({ disk, writes }, node) => [disk, writes, inMemory(state, node)]),
      state.flights.map(({ from, to, message }) => [from, to, message]).sort(),
      [state.calls, state.spent],
    ])
    if (seen.has(text)) continue
    seen.add(text)
    left.push(...system.actions(state).map((action) => system.next(state, action)!))
  }
  expect(explorer.states).toBe(seen.size)
})

test('of two things that happen at different nodes one order is tried, and no state is missing', () => {
  class BothOrders extends ClusterSystem {
    override isCovered(): boolean {
      return false
    }
  }
  const bounds: Bounds = { operations: 1, waits: 0, crashes: 1, copies: 0, breaks: 0 }
  const [one, both] = [ClusterSystem, BothOrders].map((System) => {
    const explorer = new Explorer(new System(twoPhaseCommitModel, bounds))
    explorer.advance()
    return explorer
  })
  expect(one!.states).toBe(both!.states)
  expect(one!.transitions).toBeLessThan(both!.transitions * 0.8)
})

/** What a node adds to the fingerprint of its state. */
function inMemory({ cluster }: ClusterState, node: number): readonly unknown[] {
  const added: unknown[] = []
  const into: Partial<Fingerprint> = { value: (value) => void added.push(value) }
  cluster.fingerprintNode(node, into as Fingerprint, [0, 1])
  return added
}

test('interchangeable nodes need fewer states to show the same', () => {
  const { exploration } = courier({ crashes: 1 })
  const of = (interchangeable: boolean) =>
    explored(courier({}, { exploration: { ...exploration, nodes: 3, interchangeable } })).explorer
  const [told, alike] = [of(false), of(true)]
  expect(alike.unseen).toEqual(told.unseen)
  // The other two nodes are symmetric until one of them receives a message or crashes.
  expect(alike.states).toBeGreaterThan(told.states / 6)
  expect(alike.states).toBeLessThan(told.states / 4)
})
