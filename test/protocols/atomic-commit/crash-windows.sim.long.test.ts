import { describe, expect, test } from 'vitest'
import { threePhaseCommit, twoPhaseCommit } from '../../../src/protocols/atomic-commit/index.ts'
import type { NodeId } from '../../../src/protocols/consensus/index.ts'
import { COORDINATOR } from './commit-world.ts'
import { type Crash, CrashRun } from './crash-run.ts'

const [A, B, D] = ['a', 'b', 'd'] as readonly string[] as readonly [NodeId, NodeId, NodeId]
/** More writes than are ever pending. */
const ALL = 9

const PROTOCOLS = {
  'two-phase commit': twoPhaseCommit,
  'three-phase commit among survivors': threePhaseCommit('survivors'),
  'three-phase commit by quorum': threePhaseCommit('quorum'),
}
type Name = keyof typeof PROTOCOLS
const names = Object.keys(PROTOCOLS) as readonly Name[]

/** Every single crash point, with an early or late restart, and with or without the pending writes. */
function* singles(name: Name, participants: readonly NodeId[], transactions: number): Generator<CrashRun> {
  const run = (crash: Crash): CrashRun => new CrashRun(PROTOCOLS[name], participants, transactions, [crash])
  for (const node of [COORDINATOR, ...participants])
    for (const before of ['output', 'step'] as const)
      for (let count = 0; ; count++) {
        const first = run({ node, before, count, kept: 0, back: 'soon' })
        const [window] = first.windows
        if (window === undefined) break
        const isWriting = window.endsWith('still writing')
        // A crash between two steps without pending writes equals one before the first output of the second step.
        if (before === 'step' && !isWriting) continue
        yield first
        yield run({ node, before, count, kept: 0, back: 'late' })
        if (!isWriting) continue
        for (const back of ['soon', 'late'] as const) yield run({ node, before, count, kept: ALL, back })
      }
}

function* pairs(name: Name): Generator<CrashRun> {
  const crashes = [...singles(name, [A, B], 1)].flatMap((run) => run.crashes)
  for (const first of crashes)
    for (const second of crashes) yield new CrashRun(PROTOCOLS[name], [A, B], 1, [first, second])
}

/** The first run with a violation, and the number of runs. */
function judged(runs: Iterable<CrashRun>): { readonly failure: string | undefined; readonly count: number } {
  let count = 0
  for (const { crashes, violations } of runs) {
    count++
    if (violations.length > 0)
      return { failure: `${JSON.stringify(crashes)}: ${violations.join(', ')}`, count }
  }
  return { failure: undefined, count }
}

describe.each(names)('%s, with a crash between any two outputs of any node', (name) => {
  test.each([
    ['two', 3, [A, B]],
    ['three', 2, [A, B, D]],
  ] as const)('keeps every invariant among %s participants', (_, transactions, participants) => {
    const { failure, count } = judged(singles(name, participants, transactions))
    expect(failure).toBeUndefined()
    expect(count).toBeGreaterThan(200)
  })

  test('keeps them with a second crash of any node', () => {
    expect(judged(pairs(name)).failure).toBeUndefined()
  })
})

describe('participants that block when the coordinator is lost', () => {
  const blocked = (name: Name, participants: readonly NodeId[]): readonly string[] => {
    const runs = [...singles(name, participants, 1)].filter(({ isBlocked }) => isBlocked)
    return [...new Set(runs.flatMap(({ windows }) => windows))]
  }

  test('in 2PC: all participants, if it crashes between PREPARE and the first COMMIT', () => {
    expect(blocked('two-phase commit', [A, B])).toEqual([
      'c ends before it writes commit c/1/1',
      'c ends before it lets commit to a wait for the disk, still writing',
      'c ends before it lets commit to b wait for the disk, still writing',
      'c ends before it sends commit to a',
      'c ends between two steps, still writing',
    ])
  })

  test('in 3PC: no participant', () => {
    expect(blocked('three-phase commit among survivors', [A, B])).toEqual([])
    expect(blocked('three-phase commit by quorum', [A, B, D])).toEqual([])
  })

  test('in 3PC with timeouts only: no participant, but they disagree', () => {
    const protocol = threePhaseCommit('time-out')
    const windows: string[] = []
    for (let count = 0; ; count++) {
      const crash = { node: COORDINATOR, before: 'output', count, kept: 0, back: 'late' } as const
      const run = new CrashRun(protocol, [A, B], 1, [crash])
      if (run.windows.length === 0) break
      expect(run.isBlocked).toBe(false)
      if (run.violations[0]?.startsWith('T1')) windows.push(...run.windows)
    }
    expect(windows).toEqual(['c ends before it sends precommit to b'])
  })
})
