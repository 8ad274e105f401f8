import {
  type Frame,
  type LiveNode,
  type Model,
  type ModelTypes,
  type Plan,
  Playback,
} from '../../simulator/index.ts'
import { type UserAction, withAction } from './user-action.ts'

/** One simulated cluster on the lab's page: a model, its initial plan, and the presentation of its nodes and messages. */
export interface Scene<View = unknown, T extends ModelTypes = ModelTypes> {
  /** Selects the page's card for a node, and the nodes' names. */
  readonly kind: string
  readonly model: Model<T>
  /** The plan without user actions, as plain JSON. */
  plan(seed: number): Plan
  view(node: LiveNode<T>): View
  /** True for a change of a view that must be shown although no event goes with it, such as that of a timer. */
  hasChanged?(before: View, after: View): boolean
  /** Explains what the nodes did in a frame. `before` are their views in the frame before. */
  explain?(before: readonly View[], frame: Frame<View>): readonly Remark[]
  readonly labels: Labels<T, View>
  /** The pairs of nodes that exchange messages. Default: all. */
  readonly links?: readonly (readonly [number, number])[]
  /** The nodes that accept a client request now. */
  asks(nodes: readonly View[]): readonly number[]
  /** The operation of client request `number`. */
  operation(number: number): T['operation']
  /** The moments that the page explains, in order, by the key of their caption. */
  readonly steps?: Readonly<Record<string, Condition<View>>>
  /** True if the model exists only in the lab, so that `npm run sim -- --replay` does not know it. */
  readonly isLabOnly?: boolean
}

/** Short texts that are the same in every language. */
export interface Labels<T extends ModelTypes = ModelTypes, View = unknown> {
  /** The message's name in the protocol's paper, with its main arguments. Undefined for heartbeat traffic. */
  message(message: T['message'], sender: View): string | undefined
  /** Message types that the protocol repeats with each heartbeat. */
  readonly periodic?: readonly string[]
  request(operation: T['operation']): string
  /** The value of a response. Default: not shown. */
  result?(value: unknown): string
}

/** A decision of a node, with the values that it rests on. The page has a sentence for each type. */
export interface Remark {
  readonly node: number
  readonly type: string
  readonly values: Readonly<Record<string, number | string>>
}

/** A predicate on a frame. The method syntax lets a scene of any view type stand in a list of scenes. */
export type Condition<View = unknown> = { holds(frame: Frame<View>): boolean }['holds']

/** The scene's plan with the user's actions applied in order. Its fault phase lasts for `chaosMs`. */
export function planWith<View, T extends ModelTypes>(
  scene: Scene<View, T>,
  seed: number,
  actions: readonly UserAction[],
  chaosMs: number = scene.model.chaosMs,
): Plan {
  return actions.reduce(
    (plan, action) => withAction(plan, action, scene.operation(plan.operations.length), chaosMs),
    prolonged(scene.plan(seed), scene.model.chaosMs, chaosMs),
  )
}

/** Moves the end of the fault phase, and with it the end of the faults that last until then. */
function prolonged(plan: Plan, fromMs: number, toMs: number): Plan {
  if (toMs === fromMs) return plan
  const faults = plan.faults.map((fault) =>
    Math.round(fault.atMs + fault.forMs) < fromMs ? fault : { ...fault, forMs: toMs - fault.atMs },
  )
  return { ...plan, faults, chaosMs: toMs }
}

export function play<View, T extends ModelTypes>(
  scene: Pick<Scene<View, T>, 'model' | 'view' | 'hasChanged'>,
  plan: Plan,
): Playback<View, T> {
  return new Playback(scene.model, plan, scene.view, scene.hasChanged)
}

/** The values that clients write: the letters from a to z. */
export function letterOf(number: number): string {
  return String.fromCharCode(97 + (number % 26))
}
