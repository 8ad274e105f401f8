import type { Model, Plan } from '../../sim/index.ts'
import {
  type CommitTypes,
  threePhaseCommitModel,
  twoPhaseCommitModel,
} from '../atomic-commit/commit-model.ts'
import { type CommitView, commitView, ITEM } from './commit-view.ts'
import { calmPlan, play, type Scene } from './scene.ts'

const COORDINATOR = 0
const PARTICIPANTS = 2
const TRANSFER = { item: ITEM, giver: COORDINATOR + 1, gets: [3] } as const
const ASKED_MS = 60
/** Downtime of the coordinator; long enough for the participants to time out. */
const AWAY_MS = 1_400

/** 2PC: both participants block, holding their locks, until the coordinator is back. */
export const twoPhaseScene: Scene<CommitView, CommitTypes> = commitScene(twoPhaseCommitModel)
/** 3PC: the participants terminate the transaction themselves. */
export const threePhaseScene: Scene<CommitView, CommitTypes> = commitScene(threePhaseCommitModel)

/** A transfer between two participants, in which the coordinator crashes once both are prepared. */
function commitScene(model: Model<CommitTypes>): Scene<CommitView, CommitTypes> {
  const scene: Scene<CommitView, CommitTypes> = {
    name: model.name,
    model,
    plan: (seed) => {
      const calm = calmPlan(
        scene,
        seed,
        1 + PARTICIPANTS,
        model.settings({ uint32: () => 0 }, 1 + PARTICIPANTS),
      )
      const asked = { atMs: ASKED_MS, client: 0, node: COORDINATOR, operation: TRANSFER }
      const plan = { ...calm, operations: [asked] }
      const atMs = allPreparedMs(scene, plan)
      const death = { kind: 'crash', atMs, forMs: AWAY_MS, nodes: [COORDINATOR] } as const
      return { ...plan, faults: [...plan.faults, death] }
    },
    view: commitView,
    asks: (nodes) => (nodes[COORDINATOR]!.isUp ? COORDINATOR : undefined),
    operation: () => TRANSFER,
  }
  return scene
}

/** The time just after every participant's prepared record is durable. */
function allPreparedMs(scene: Scene<CommitView, CommitTypes>, plan: Plan): number {
  const playback = play(scene, plan)
  for (let number = 0; ; number++) {
    const { atMicros, nodes } = playback.frame(number)!
    const prepared = nodes.filter(({ records }) =>
      records.some(({ type, isDurable }) => type === 'prepared' && isDurable),
    )
    if (prepared.length === PARTICIPANTS) return (atMicros + 1) / 1000
  }
}
