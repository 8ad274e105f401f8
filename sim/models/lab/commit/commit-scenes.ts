import type { Termination } from '../../../../src/protocols/atomic-commit/index.ts'
import type { Fault, Model, Plan } from '../../../simulator/index.ts'
import { threePhaseCommitModel, twoPhaseCommitModel } from '../../atomic-commit/commit-model.ts'
import type { CommitTypes } from '../../atomic-commit/commit-types.ts'
import { calmPlan, cuts, firstFrame, justAfter, steadyPlan, withFaults, withRequests } from '../plans.ts'
import type { Condition, Scene } from '../scene.ts'
import { client, happens, receives, sends } from '../steps.ts'
import { COMMIT_LABELS } from './commit-labels.ts'
import { type CommitView, commitView, ITEM, type RecordView } from './commit-view.ts'

type CommitScene = Scene<CommitView, CommitTypes>

const [COORDINATOR, A, B] = [0, 1, 2] as const
const NODES = 3
const TRANSFER = { item: ITEM, giver: A, gets: [3] } as const
const REQUEST = { atMs: 60, node: COORDINATOR, operation: TRANSFER }
/** Downtime of the coordinator; long enough for the participants to time out. */
const AWAY_MS = 1_400

/** 2PC: both participants block, holding their locks, until the coordinator is back. */
export const twoPhaseScene: CommitScene = crashAfterPrepare(twoPhaseCommitModel)
/** 3PC: the participants terminate the transaction themselves. */
export const threePhaseScene: CommitScene = crashAfterPrepare(threePhaseCommitModel)

/** One slow participant makes the other hold its lock, and a second transaction fails on that lock. */
export const blockingScene: CommitScene = guided(
  undefined,
  (plan) =>
    withRequests(withFaults(plan, { kind: 'pause', atMs: REQUEST.atMs - 10, forMs: 90, nodes: [B] }), {
      ...REQUEST,
      atMs: REQUEST.atMs + 30,
    }),
  {
    paused: happens('fault'),
    locked: sends('yes', A),
    conflict: sends('no', A),
    voted: sends('yes', B),
    released: ({ nodes }) => nodes.every(({ isLocked }) => !isLocked),
  },
)

/** The coordinator crashes before it decides, and the participants cannot decide without it. */
export const singlePointScene: CommitScene = guided(
  undefined,
  (plan, after) => withFaults(plan, crash(COORDINATOR, after(areBothPrepared), 600)),
  {
    crashed: happens('died'),
    inquired: receives('inquire', B),
    restarted: happens('started'),
    aborted: ({ nodes }) => nodes.every(({ isLocked }) => !isLocked),
  },
)

/** COMMIT reaches only one participant. */
export const inconsistencyScene: CommitScene = guided(
  undefined,
  (plan, after) =>
    withFaults(plan, ...cuts(B, [COORDINATOR, A], after(receives('yes', COORDINATOR), 2), 300)),
  {
    cut: happens('fault'),
    lost: sends('commit', COORDINATOR),
    differ: ({ nodes }) => !nodes[A]!.isLocked,
    repaired: ({ nodes }) => !nodes[B]!.isLocked,
  },
)

/** One participant is down, so the transaction aborts. */
export const faultToleranceScene: CommitScene = guided(
  undefined,
  (plan) => withFaults(plan, crash(B, REQUEST.atMs - 10, AWAY_MS)),
  {
    down: happens('died'),
    voted: sends('yes', A),
    resent: sends('prepare'),
    aborted: client('answered', 0),
    released: ({ nodes }) => !nodes[A]!.isLocked,
  },
)

/** 3PC under a partition during PRECOMMIT, where each side presumes the other dead. */
export const splitScene: CommitScene = guided('survivors', partitionedDuringPrecommit, {
  cut: happens('fault'),
  precommitted: holds(A, 'precommitted'),
  committed: holds(A, 'committed'),
  aborted: holds(B, 'aborted'),
})

/** The same partition with quorum-based termination, which blocks instead. */
export const quorumScene: CommitScene = guided('quorum', partitionedDuringPrecommit, {
  cut: happens('fault'),
  precommitted: holds(A, 'precommitted'),
  waits: sends('state-request', B),
  agreed: ({ nodes }) => nodes.every(({ isLocked }) => !isLocked),
})

/** Textbook 3PC: the coordinator's ABORT arrives after the precommitted participant's timeout. */
export const lateAbortScene: CommitScene = guided(
  'time-out',
  (plan, after) =>
    withFaults(partitionedDuringPrecommit(plan, after), {
      kind: 'clog',
      atMs: after(sends('precommit')),
      forMs: AWAY_MS,
      nodes: [COORDINATOR],
      others: [A],
    }),
  {
    cut: happens('fault'),
    precommitted: holds(A, 'precommitted'),
    delayed: sends('abort', COORDINATOR),
    committed: holds(A, 'committed'),
  },
)

/** A transfer between two participants, in which the coordinator crashes once both are prepared. */
function crashAfterPrepare(model: Model<CommitTypes>): CommitScene {
  const settings = model.settings({ uint32: () => 0 }, NODES)
  return commitScene(model, (seed) => {
    const plan = withRequests(calmPlan({ model, nodes: NODES, settings }, seed), REQUEST)
    const prepared = firstFrame({ model, view: commitView }, plan, areBothPrepared)
    return withFaults(plan, crash(COORDINATOR, justAfter(prepared), AWAY_MS))
  })
}

/** The time just after a condition holds for the `nth` time in the run without faults, in ms. */
type After = (condition: Condition<CommitView>, nth?: number) => number

/** One transfer with the faults that `script` adds: by 2PC, or by 3PC with this termination protocol. */
function guided(
  termination: Termination | undefined,
  script: (plan: Plan, after: After) => Plan,
  steps: NonNullable<CommitScene['steps']>,
): CommitScene {
  const model = termination ? threePhaseCommitModel : twoPhaseCommitModel
  const setup = { model, nodes: NODES, settings: termination ? { termination } : {} }
  const scene = commitScene(model, (seed) => {
    const plan = withRequests(steadyPlan(setup, seed), REQUEST)
    return script(plan, (condition, nth = 1) => {
      let seen = 0
      return justAfter(firstFrame(scene, plan, (frame) => condition(frame) && ++seen === nth))
    })
  })
  return { ...scene, steps }
}

function commitScene(model: Model<CommitTypes>, plan: CommitScene['plan']): CommitScene {
  return {
    kind: 'commit',
    model,
    plan,
    view: commitView,
    labels: COMMIT_LABELS,
    asks: (nodes) => (nodes[COORDINATOR]!.isUp ? [COORDINATOR] : []),
    operation: () => TRANSFER,
  }
}

/** Isolates B once the coordinator has both votes, so that only A receives PRECOMMIT. */
function partitionedDuringPrecommit(plan: Plan, after: After): Plan {
  return withFaults(plan, ...cuts(B, [COORDINATOR, A], after(receives('yes', COORDINATOR), 2), AWAY_MS))
}

function crash(node: number, atMs: number, forMs: number): Fault {
  return { kind: 'crash', atMs, forMs, nodes: [node] }
}

function areBothPrepared({ nodes }: { readonly nodes: readonly CommitView[] }): boolean {
  return [A, B].every((node) =>
    nodes[node]!.records.some(({ type, isDurable }) => type === 'prepared' && isDurable),
  )
}

/** A node has this record on disk. Only then does a decision count for the invariants. */
function holds(node: number, record: RecordView['type']): Condition<CommitView> {
  return ({ nodes }) => nodes[node]!.records.some(({ type, isDurable }) => type === record && isDurable)
}
