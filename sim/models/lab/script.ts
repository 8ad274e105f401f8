import type { Fault, ModelTypes, Plan } from '../../simulator/index.ts'
import { firstFrame, justAfter, withFaults } from './plans.ts'
import type { Condition, Scene } from './scene.ts'
import { type UserActionKind, withAction } from './user-action.ts'

/** Builds a plan in the order of time, from the faults and requests that a user of the page could add. */
export class Script<View, T extends ModelTypes> {
  readonly #scene: Pick<Scene<View, T>, 'model' | 'view' | 'operation'>
  #plan: Plan
  #atMicros: number

  constructor(scene: Pick<Scene<View, T>, 'model' | 'view' | 'operation'>, plan: Plan, startMs = 0) {
    this.#scene = scene
    this.#plan = plan
    this.#atMicros = startMs * 1000
  }

  get plan(): Plan {
    return this.#plan
  }

  wait(ms: number): this {
    this.#atMicros += ms * 1000
    return this
  }

  /** Advances to just after the next frame that meets the condition. */
  until(condition: Condition<View>): this {
    const { model, view } = this.#scene
    const frame = firstFrame(
      { model, view },
      this.#plan,
      (next) => next.atMicros >= this.#atMicros && condition(next),
    )
    this.#atMicros = Math.round(justAfter(frame) * 1000)
    return this
  }

  /** Sends the next client request to a node, after the faults of this instant. */
  ask(node: number): this {
    this.#atMicros++
    return this.#act('ask', [[node]])
  }

  crash(...nodes: number[]): this {
    return this.#act(
      'crash',
      nodes.map((node) => [node]),
    )
  }

  start(...nodes: number[]): this {
    return this.#act(
      'start',
      nodes.map((node) => [node]),
    )
  }

  /** Cuts every link between the two sides. */
  cut(side: readonly number[], others: readonly number[]): this {
    return this.#act(
      'cut',
      side.flatMap((a) => others.map((b) => [Math.min(a, b), Math.max(a, b)])),
    )
  }

  /** Restores all links. */
  heal(): this {
    const cuts = this.#plan.faults.filter(({ kind }) => kind === 'partition')
    return this.#act(
      'join',
      cuts.map(({ nodes, others = [] }) => [...nodes, ...others]),
    )
  }

  /** Injects a fault for which the page has no button. */
  fault(fault: Omit<Fault, 'atMs'>): this {
    this.#plan = withFaults(this.#plan, { ...fault, atMs: this.#atMicros / 1000 })
    return this
  }

  #act(action: UserActionKind, targets: readonly (readonly number[])[]): this {
    const { model, operation } = this.#scene
    for (const nodes of targets) {
      const next = operation(this.#plan.operations.length)
      this.#plan = withAction(this.#plan, { action, atMicros: this.#atMicros, nodes }, next, model.chaosMs)
    }
    return this
  }
}
