import { type LiveNode, type Model, type ModelTypes, type Plan, Playback } from '../../sim/index.ts'
import { type Interference, interfered } from './interference.ts'

/** What the lab can play: a model, the run that it begins with, and what it shows of a node. */
export interface Scene<Look = unknown, T extends ModelTypes = ModelTypes> {
  /** Part of the addresses of the lab. */
  readonly name: string
  readonly model: Model<T>
  /** The run before anybody interferes; plain JSON, which `npm run sim -- --replay` takes as well. */
  plan(seed: number): Plan
  look(node: LiveNode<T>): Look
  /** The node that a client asks now, if there is any to ask. */
  asks(nodes: readonly Look[]): number | undefined
  /** What the client number `number` asks for. */
  operation(number: number): T['operation']
}

/** The plan of a scene with everything that somebody did to it, in the order in which it was done. */
export function planWith<Look, T extends ModelTypes>(
  scene: Scene<Look, T>,
  seed: number,
  deeds: readonly Interference[],
): Plan {
  return deeds.reduce(
    (plan, deed) => interfered(plan, deed, scene.operation(plan.operations.length), scene.model.chaosMs),
    scene.plan(seed),
  )
}

export function play<Look, T extends ModelTypes>(scene: Scene<Look, T>, plan: Plan): Playback<Look, T> {
  return new Playback(scene.model, plan, scene.look)
}

/** Messages take some milliseconds, and so do writes: otherwise nobody could see what is not on disk yet. */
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
