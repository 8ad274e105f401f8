import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import {
  formatAddress,
  parseAddress,
  planWith,
  play,
  raftScene,
  threePhaseScene,
  twoPhaseScene,
  type UserAction,
  type UserActionKind,
} from '../../src/models/lab/index.ts'
import { Simulation } from '../../src/sim/index.ts'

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
    'stays the same up to a action ($name), and is another one after it',
    ({ actions }) => {
      const { atMicros } = actions.at(-1)!
      const before = actions.slice(0, -1)
      expect(difference(actions, before, atMicros - 1)).toBe(-1)
      expect(difference(actions, before, 1_500_000)).toBeGreaterThan(0)
    },
  )

  test('is right to its end, whatever was done to it', () => {
    const actions = [...ACTIONS, { action: 'crash', atMicros: 2_500_001, nodes: [1] } as const]
    for (const scene of [raftScene, twoPhaseScene, threePhaseScene])
      expect(
        new Simulation(scene.model as never, planWith(scene as never, 1, actions)).run().violation,
      ).toBeUndefined()
  })
})

test('any seed of Raft elects a leader and commits what a client writes', () => {
  for (let seed = 0; seed < 20; seed++) {
    const playback = play(raftScene, raftScene.plan(seed))
    const { nodes } = playback.frame(playback.frameAt(4_000_000))!
    expect(
      nodes.map(({ entries }) => entries.map(({ text }) => text).join('')),
      `seed ${seed}`,
    ).toEqual(['abc', 'abc', 'abc'])
  }
})

test.each([
  {
    scene: twoPhaseScene,
    name: 'two-phase commit, participants are locked until their coordinator is back',
    isLocked: true,
  },
  { scene: threePhaseScene, name: 'three-phase commit, participants are free before that', isLocked: false },
])('with $name', ({ scene, isLocked }) => {
  for (let seed = 0; seed < 20; seed++) {
    const playback = play(scene, scene.plan(seed))
    const locks = (ms: number) =>
      playback.frame(playback.frameAt(ms * 1000))!.nodes.map((node) => node.isLocked)
    expect(locks(200), `seed ${seed}`).toEqual([false, true, true])
    expect(locks(1_400), `seed ${seed}`).toEqual([false, isLocked, isLocked])
    expect(locks(2_500), `seed ${seed}`).toEqual([false, false, false])
  }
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
  })

  test('leads back to the run that it was made of', () => {
    const address = fc.record({
      scene: fc.constantFrom('raft', '2pc'),
      seed: fc.integer({ min: 0, max: 999_999 }),
      atMicros: at,
      actions: fc.array(fc.oneof(alone, ofTwo)),
    })
    fc.assert(
      fc.property(address, (given) => {
        expect(parseAddress(formatAddress(given))).toEqual(given)
      }),
    )
  })

  test.each([
    '',
    'raft',
    'raft/x/0',
    'raft/1/-5',
    'raft/1/0/',
    'raft/1/0/burn:1@5',
    'raft/1/0/cut:1@5',
    'raft/1/0/toString:1@5',
  ])('that makes no sense is none: %j', (text) => expect(parseAddress(text)).toBeUndefined())
})
