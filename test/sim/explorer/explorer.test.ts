import { describe, expect, test } from 'vitest'
import { describePath, type ExploredSystem, Explorer } from '../../../sim/simulator/index.ts'
import { twoPhaseCommit } from './two-phase-commit.ts'

function explored<State, Action>(system: ExploredSystem<State, Action>, depthMax?: number) {
  const explorer = new Explorer(system, depthMax)
  explorer.advance()
  return explorer
}

describe('textbook two-phase commit', () => {
  // TLC reports 288 for three managers (tlaplus/Examples), stateright 8,832 for five.
  test.each([
    [3, 288],
    [5, 8_832],
  ])('of %i managers has %i states, as other checkers report', (managers, states) => {
    const explorer = explored(twoPhaseCommit(managers))
    expect([explorer.states, explorer.waiting, explorer.violation, explorer.unseen]).toEqual([
      states,
      0,
      undefined,
      [],
    ])
  })

  test('has one state for all those in which managers only changed places', () => {
    const system = twoPhaseCommit(5)
    const classes = new Set<string>()
    const seen = new Set<string>()
    for (const left = [...system.starts]; left.length > 0; ) {
      const state = left.pop()!
      if (seen.has(JSON.stringify(state))) continue
      seen.add(JSON.stringify(state))
      const places = state.managers.map((manager, i) => `${manager} ${state.heard[i]} ${state.sent[i]}`)
      classes.add([state.coordinator, ...places.sort()].join())
      left.push(...system.actions(state).map((action) => system.next(state, action)!))
    }
    expect(seen.size).toBe(8_832)
    expect(explored(twoPhaseCommit(5, true)).states).toBe(classes.size)
  })
})

describe('a violation', () => {
  const right = twoPhaseCommit(3)
  /** The coordinator commits without waiting for votes. */
  const hasty: typeof right = {
    ...right,
    actions: (state) => [
      ...right.actions(state),
      ...(state.coordinator === 'init' ? [{ type: 'commit', manager: 0 } as const] : []),
    ],
  }

  test('is shown with a shortest way to it', () => {
    const { violation } = explored(hasty)
    expect(violation?.reason).toBe('one manager committed, another aborted')
    expect(describePath(hasty, violation!.path)).toMatchInlineSnapshot(`
      "1. give up: 0
      2. the coordinator decides: commit
      3. obey: 1"
    `)
  })

  test('is shown with one also if the managers are interchangeable', () => {
    const symmetric = { ...hasty, ...{ renamings: twoPhaseCommit(3, true).renamings } }
    expect(explored(symmetric).violation?.path.steps).toHaveLength(3)
  })

  test('may be a transition between two valid states', () => {
    const system: typeof right = {
      ...right,
      stepViolation: (before, { type }) =>
        type === 'commit' && before.managers.includes('prepared') ? 'committed' : undefined,
    }
    const { violation } = explored(system)
    const types = violation?.path.steps.map(({ action }) => action.type)
    expect(types?.join(' ')).toBe('prepare hear prepare hear prepare hear commit')
  })

  test('may be what a step throws', () => {
    const system: typeof right = {
      ...right,
      next: (state, action) => {
        if (action.type === 'obey') throw new Error('disobedience')
        return right.next(state, action)
      },
    }
    const { violation } = explored(system)
    expect([violation?.reason, violation?.path.steps.length]).toEqual(['Error: disobedience', 2])
  })

  test('may be a state in which nothing more can happen', () => {
    const system: typeof right = {
      ...right,
      actions: (state) => right.actions(state).filter(({ type }) => type !== 'abort'),
      endViolation: ({ coordinator }) => (coordinator === 'init' ? 'no decision' : undefined),
    }
    const { violation } = explored(system)
    expect(violation?.reason).toBe('no decision')
    expect(system.actions(violation!.path.steps.at(-1)!.after!)).toEqual([])
  })
})

test('a goal is reported with a shortest path, and an unreached one by name', () => {
  const system = { ...twoPhaseCommit(2), ...{ goals: { ...twoPhaseCommit(2).goals, never: () => false } } }
  const explorer = explored(system)
  expect(explorer.unseen).toEqual(['never'])
  expect(explorer.pathTo('never')).toBeUndefined()
  expect(explorer.pathTo('all commit')?.steps).toHaveLength(7)
})

test('an exploration goes on where it stopped, and ends at the depth that it was given', () => {
  const whole = explored(twoPhaseCommit(3))
  const parts = new Explorer(twoPhaseCommit(3))
  while (parts.advance(7)) expect(parts.states).toBeLessThanOrEqual(whole.states)
  expect([parts.states, parts.transitions, parts.depth]).toEqual([288, whole.transitions, whole.depth])
  const shallow = explored(twoPhaseCommit(3), 2)
  expect([shallow.depth, shallow.violation]).toEqual([2, undefined])
  expect(shallow.waiting).toBeGreaterThan(0)
})
