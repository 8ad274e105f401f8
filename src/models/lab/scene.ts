import { type LiveNode, type Model, type ModelTypes, type Plan, Playback } from '../../sim/index.ts'
import { type UserAction, withAction } from './user-action.ts'

/** A scene of the lab: a model, its initial plan, and the view of a node. */
export interface Scene<View = unknown, T extends ModelTypes = ModelTypes> {
  /** The scene's name in the lab's URLs. */
  readonly name: string
  readonly model: Model<T>
  /** The plan without user actions, as plain JSON that `npm run sim -- --replay` also accepts. */
  plan(seed: number): Plan
  view(node: LiveNode<T>): View
  /** The node to which a client request would go now, if any. */
  asks(nodes: readonly View[]): number | undefined
  /** The operation of client request `number`. */
  operation(number: number): T['operation']
}

/** The scene's plan with the user's actions applied in order. */
export function planWith<View, T extends ModelTypes>(
  scene: Scene<View, T>,
  seed: number,
  actions: readonly UserAction[],
): Plan {
  return actions.reduce(
    (plan, action) => withAction(plan, action, scene.operation(plan.operations.length), scene.model.chaosMs),
    scene.plan(seed),
  )
}

export function play<View, T extends ModelTypes>(scene: Scene<View, T>, plan: Plan): Playback<View, T> {
  return new Playback(scene.model, plan, scene.view)
}

/** A plan without failures. Messages and writes take a few ms, so that they are visible while in flight. */
export function calmPlan(scene: Pick<Scene, 'model'>, seed: number, nodes: number, settings: unknown): Plan {
  const { name, chaosMs } = scene.model
  return {
    protocol: name,
    profile: 'calm',
    seed,
    nodes,
    settings,
    weather: { lost: 0, copied: 0, late: 0, medianMs: MESSAGE_MS },
    faults: Array.from({ length: nodes }, (_, node) => ({
      kind: 'slow-disk',
      atMs: 0,
      forMs: chaosMs,
      nodes: [node],
      amount: DISK_SLOWNESS,
    })),
    operations: [],
    gone: [],
  }
}

const MESSAGE_MS = 4
const DISK_SLOWNESS = 15
