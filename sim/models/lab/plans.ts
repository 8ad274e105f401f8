import { assert } from '../../../src/platform/base/index.ts'
import type { Fault, Frame, Model, ModelTypes, Plan, PlannedOperation } from '../../simulator/index.ts'
import { type Condition, play, type Scene } from './scene.ts'

/** Messages and writes take a few ms, so that they are visible while in flight. */
export const MESSAGE_MS = 4
const DISK_SLOWNESS = 15
const STEADY_DISK_SLOWNESS = 5

/** The cluster of a plan. */
export interface Setup {
  readonly model: Pick<Model, 'name' | 'chaosMs'>
  readonly nodes: number
  readonly settings: unknown
}

/** A plan without failures, with random latencies. */
export function calmPlan(
  { model, nodes, settings }: Setup,
  seed: number,
  slowness: number = DISK_SLOWNESS,
): Plan {
  return {
    protocol: model.name,
    profile: 'calm',
    seed,
    nodes,
    settings,
    weather: { lost: 0, copied: 0, late: 0, medianMs: MESSAGE_MS },
    faults: Array.from({ length: nodes }, (_, node) => ({
      kind: 'slow-disk',
      atMs: 0,
      forMs: model.chaosMs,
      nodes: [node],
      amount: slowness,
    })),
    operations: [],
    gone: [],
  }
}

/** A plan without failures in which all messages take the same time, so that a script determines their order. */
export function steadyPlan(setup: Setup, seed: number, messageMs: number = MESSAGE_MS): Plan {
  return { ...calmPlan(setup, seed, STEADY_DISK_SLOWNESS), fates: {}, messageMs }
}

export function withFaults(plan: Plan, ...faults: readonly Fault[]): Plan {
  return { ...plan, faults: [...plan.faults, ...faults].sort((a, b) => a.atMs - b.atMs) }
}

/** Adds requests, each from a client of its own. */
export function withRequests(plan: Plan, ...requests: readonly Omit<PlannedOperation, 'client'>[]): Plan {
  const added = requests.map((request, place) => ({ ...request, client: plan.operations.length + place }))
  return { ...plan, operations: [...plan.operations, ...added].sort((a, b) => a.atMs - b.atMs) }
}

/** Cuts the links between `node` and each of `others`. One fault per link lets the user restore each on its own. */
export function cuts(node: number, others: readonly number[], atMs: number, forMs: number): Fault[] {
  return others.map((other) => ({
    kind: 'partition',
    atMs,
    forMs,
    nodes: [Math.min(node, other)],
    others: [Math.max(node, other)],
  }))
}

/** Runs a plan up to its first frame that meets a condition. Scripts time their faults and requests by it. */
export function firstFrame<View, T extends ModelTypes>(
  scene: Pick<Scene<View, T>, 'model' | 'view'>,
  plan: Plan,
  condition: Condition<View>,
): Frame<View> {
  const playback = play(scene, plan)
  for (let number = 0; ; number++) {
    const frame = playback.frame(number)
    assert(frame !== undefined, 'the run reaches the state that its script waits for')
    if (condition(frame)) return frame
  }
}

/** The time just after a frame, in ms. */
export function justAfter({ atMicros }: Frame<unknown>): number {
  return (atMicros + 1) / 1000
}
