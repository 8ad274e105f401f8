import type { AnyMessage } from '../../../sim/models/index.ts'
import type { AtomicCommit, CommitWrite } from '../../../src/protocols/atomic-commit/index.ts'
import type { NodeId } from '../../../src/protocols/consensus/index.ts'
import type { HandEvent } from '../../by-hand/world.ts'
import { COORDINATOR, CommitWorld } from './commit-world.ts'
import { CrashRun } from './crash-run.ts'

const PARTICIPANTS = ['a', 'b', 'd'] as readonly string[] as readonly NodeId[]

/** What a commit among three participants costs when nothing goes wrong. */
export interface Cost {
  readonly messages: number
  /** Messages one after another before the application knows. */
  readonly delays: number
  /** Forced writes. */
  readonly coordinatorWrites: number
  readonly participantWrites: number
}

/** In how many of all cases something happened. */
export interface Share {
  readonly cases: number
  /** Cases in which in-doubt participants block while the fault lasts. */
  readonly waiting: number
  /** Some commit and others abort. */
  readonly disagreeing: number
}

export function costOf(protocol: AtomicCommit<AnyMessage>): Cost {
  let messages = 0
  let delays = 0
  let delaysUntilTold = 0
  const world = new CommitWorld(protocol, PARTICIPANTS, {
    told: () => {},
    answered: () => {
      delaysUntilTold = delays
    },
    violated: () => {},
  })
  const forcedWrites = (node: NodeId): number => {
    const writes: readonly CommitWrite<unknown>[] = world.process(node).writes
    return writes.filter(({ forced }) => forced).length
  }
  world.pass(0)
  settleHosts(world)
  const before = forcedWrites(COORDINATOR)
  world.commit(transfer())
  for (let arrivals = settleHosts(world); arrivals.length > 0; arrivals = settleHosts(world)) {
    delays++
    messages += arrivals.length
    for (const arrival of arrivals) world.happen(arrival)
  }
  return {
    messages,
    delays: delaysUntilTold,
    coordinatorWrites: forcedWrites(COORDINATOR) - before,
    participantWrites: forcedWrites(PARTICIPANTS[0]!),
  }
}

/** The coordinator ends before each of its outputs, and does not come back. */
export function withoutCoordinator(protocol: AtomicCommit<AnyMessage>): Share {
  const share = { cases: 0, waiting: 0, disagreeing: 0 }
  for (let count = 0; ; count++) {
    const crash = { node: COORDINATOR, before: 'output', count, kept: 0, back: 'late' } as const
    const run = new CrashRun(protocol, PARTICIPANTS, 1, [crash])
    if (run.windows.length === 0) return share
    add(share, run.isBlocked, run.violations)
  }
}

/** Partitions the network after each event, in every possible way, for longer than any timeout. */
export function inPartedNetwork(protocol: AtomicCommit<AnyMessage>): Share {
  const share = { cases: 0, waiting: 0, disagreeing: 0 }
  for (let events = 0; ; events++)
    for (let side = 0; side < 2 ** PARTICIPANTS.length - 1; side++) {
      const violations: string[] = []
      const world = new CommitWorld(protocol, PARTICIPANTS, {
        told: () => {},
        violated: (invariant) => void violations.push(invariant),
      })
      world.pass(0)
      world.commit(transfer())
      for (let happened = 0; happened < events; happened++) {
        const [event] = world.events
        if (event === undefined) return share
        world.happen(event)
      }
      part(world, [COORDINATOR, ...PARTICIPANTS.filter((_, place) => side & (1 << place))])
      add(
        share,
        PARTICIPANTS.some((node) => world.unfinished(node)!.length > 0),
        violations,
      )
    }
}

const STEP_MS = 3_000
const STEPS = 40

function part(world: CommitWorld, side: readonly NodeId[]): void {
  for (let step = 0; step < STEPS; step++) {
    for (let event = world.events[0]; event; event = world.events[0]) {
      const isCut = event.type === 'arrival' && side.includes(event.from) !== side.includes(event.to)
      if (isCut) world.lose(event)
      else world.happen(event)
    }
    world.pass(STEP_MS)
  }
}

function add(
  share: { cases: number; waiting: number; disagreeing: number },
  isWaiting: boolean,
  violations: readonly string[],
): void {
  share.cases++
  if (isWaiting) share.waiting++
  if (violations.some((violation) => violation.startsWith('T1'))) share.disagreeing++
}

/** Completes all writes and work, and returns the messages then in flight. */
function settleHosts(world: CommitWorld): readonly HandEvent<AnyMessage>[] {
  for (;;) {
    const done = world.events.find(({ type }) => type === 'done')
    if (done === undefined) return world.events
    world.happen(done)
  }
}

function transfer(): readonly (readonly [NodeId, number])[] {
  return PARTICIPANTS.map((node, place) => [node, place === 0 ? PARTICIPANTS.length - 1 : -1])
}
