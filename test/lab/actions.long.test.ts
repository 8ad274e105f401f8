import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { formatAddress, parseAddress, runScenario, SCENARIOS } from '../../sim/models/lab/index.ts'
import { planWith, play } from '../../sim/models/lab/scene.ts'
import type { UserAction, UserActionKind } from '../../sim/models/lab/user-action.ts'
import { Simulation } from '../../sim/simulator/index.ts'
import { scenario } from './runs.ts'

const [raftScene] = scenario('raft').scenes

const ACTIONS: readonly UserAction[] = [
  { action: 'crash', atMicros: 500_001, nodes: [0] },
  { action: 'cut', atMicros: 600_001, nodes: [1, 2] },
  { action: 'start', atMicros: 900_001, nodes: [0] },
  { action: 'ask', atMicros: 1_000_001, nodes: [1] },
  { action: 'join', atMicros: 1_200_001, nodes: [1, 2] },
]

/** The number of the first event up to an instant in which two runs differ; -1 if they do not. */
function difference(one: readonly UserAction[], other: readonly UserAction[], toMicros: number): number {
  const [a, b] = [one, other].map((actions) => play(raftScene, planWith(raftScene, 1, actions)))
  const last = Math.max(a!.frameAt(toMicros), b!.frameAt(toMicros))
  // How long a fault will last is known from its start on.
  const told = (playback: typeof a, number: number): string =>
    JSON.stringify(playback!.frame(number)).replaceAll(/"forMs":[\d.]+/g, '')
  return Array.from({ length: last + 1 }, (_, number) => told(a, number) === told(b, number)).indexOf(false)
}

describe('a run with user actions', () => {
  test.each(ACTIONS.map((action, i) => ({ name: action.action, actions: ACTIONS.slice(0, i + 1) })))(
    'stays the same up to an action ($name), and is another one after it',
    ({ actions }) => {
      const { atMicros } = actions.at(-1)!
      const before = actions.slice(0, -1)
      expect(difference(actions, before, atMicros - 1)).toBe(-1)
      expect(difference(actions, before, 1_500_000)).toBeGreaterThan(0)
    },
  )

  test.each(SCENARIOS.filter(({ group }) => group === 'protocols'))(
    'of $name keeps its invariants, and recovers after healing',
    ({ scenes: [scene] }) => {
      const actions = [...ACTIONS, { action: 'crash', atMicros: 2_500_001, nodes: [1] } as const]
      expect(new Simulation(scene.model, planWith(scene, 1, actions)).run().violation).toBeUndefined()
    },
  )

  test.each(SCENARIOS)('of $name goes on after an action at its end, and stays the same before it', (one) => {
    const before = runScenario(one, { seed: 1, actions: [] })
    const action = { action: 'cut', atMicros: before.endMicros + 1, nodes: [0, 1] }
    const after = runScenario(one, { seed: 1, actions: [action] })
    const viewsAt = ({ scenes }, micros) =>
      scenes.map(({ playback }) => playback.frame(playback.frameAt(micros)).nodes)
    expect(viewsAt(after, before.endMicros - 1)).toEqual(viewsAt(before, before.endMicros - 1))
    expect(after.endMicros).toBeGreaterThan(action.atMicros + 1_000_000)

    const [{ playback, stopMicros }] = after.scenes
    const { events } = playback.frame(playback.frameAt(action.atMicros))
    expect(events.some(({ fault }) => fault?.atMs === action.atMicros / 1000)).toBe(
      action.atMicros <= stopMicros,
    )
  })

  test('has a plan that replays the actions after the fault phase of its model', () => {
    const [{ scene, plan }] = runScenario(scenario('2pc'), parseAddress('2pc/1/0/crash:1@4000000')).scenes
    const { faults, violation } = new Simulation(scene.model, JSON.parse(JSON.stringify(plan))).run()
    expect({ crashes: faults.crash, violation }).toEqual({ crashes: 2, violation: undefined })
  })

  test('changes only the scene in which the user acted', () => {
    const { scenes } = runScenario(
      scenario('paxos-livelock'),
      parseAddress('paxos-livelock/1/0/crash:2@50000~1'),
    )
    expect(scenes.map(({ plan }) => plan.faults.filter(({ kind }) => kind === 'crash').length)).toEqual([
      0, 1,
    ])
  })

  test('leaves the steps after the first action without a time', () => {
    const { scenes } = runScenario(scenario('lock-fencing'), parseAddress('lock-fencing/1/0/crash:1@100000'))
    expect(scenes[0].steps.filter(({ atMicros }) => atMicros === undefined).map(({ name }) => name)).toEqual([
      'expired',
      'written',
      'resumed',
      'outcome',
    ])
    expect(scenes[0].playback.violation).toBeUndefined()
  })

  test.each([
    'raft/1/0/crash:3@5',
    'raft/1/0/cut:0-7@5',
    'raft/1/0/crash:0@5~1',
    'raft/1/0/crash:0@60000001',
  ])('is refused if an action is too late, or names a node or scene that does not exist: %s', (text) =>
    expect(runScenario(scenario('raft'), parseAddress(text))).toBeUndefined(),
  )

  test.each([
    ['lock-fencing', 4],
    ['snowflake-clock', 2],
  ])("cannot break fenbu's side of %s", (name, nodes) => {
    const node = fc.integer({ min: 0, max: nodes - 1 })
    const action = fc.record({
      action: fc.constantFrom<UserActionKind>('crash', 'start', 'cut', 'join', 'ask', 'ask'),
      atMicros: fc.integer({ min: 0, max: 500_000 }),
      nodes: fc.uniqueArray(node, { minLength: 2, maxLength: 2 }),
    })
    const scene = scenario(name).scenes[1]
    fc.assert(
      fc.property(fc.array(action, { minLength: 6 }), (actions) => {
        const playback = play(
          scene,
          planWith(
            scene,
            1,
            actions.toSorted((a, b) => a.atMicros - b.atMicros),
          ),
        )
        playback.frameAt(1_000_000)
        expect(playback.violation).toBeUndefined()
      }),
      { seed: 1, numRuns: 100 },
    )
  })
})

describe('an address', () => {
  const digit = fc.integer({ min: 0, max: 9 })
  const at = fc.integer({ min: 0, max: 10_000_000 })
  const alone = fc.record({
    action: fc.constantFrom<UserActionKind>('crash', 'start', 'ask'),
    atMicros: at,
    nodes: fc.tuple(digit),
  })
  const ofTwo = fc.record({
    action: fc.constantFrom<UserActionKind>('cut', 'join'),
    atMicros: at,
    nodes: fc.tuple(digit, digit),
    scene: fc.constantFrom(undefined, 1, 2),
  })

  test('leads back to the run that it was made of', () => {
    const address = fc.record({
      scenario: fc.constantFrom('raft', '2pc'),
      seed: fc.integer({ min: 0, max: 999_999 }),
      atMicros: at,
      actions: fc.array(fc.oneof(alone, ofTwo)),
    })
    fc.assert(
      fc.property(address, (given) => {
        expect(parseAddress(formatAddress(given))).toEqual(given)
      }),
      { seed: 1 },
    )
  })

  test('that is only a name is the start of that scenario', () => {
    expect(parseAddress('3pc-split')).toEqual({ scenario: '3pc-split', seed: 1, atMicros: 0, actions: [] })
  })

  test.each([
    '',
    'raft/1',
    'raft/1/0/crash:1@5~',
    'raft/x/0',
    'raft/1/-5',
    'raft/1/0/',
    'raft/1/0/burn:1@5',
    'raft/1/0/cut:1@5',
    'raft/1/0/toString:1@5',
  ])('that is malformed is not parsed: %j', (text) => expect(parseAddress(text)).toBeUndefined())
})
