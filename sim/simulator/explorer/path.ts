import { assert } from '../../../src/platform/base/index.ts'
import type { ExploredStep, ExploredSystem } from './explored-system.ts'

/** A sequence of transitions from an initial state. */
export interface Path<State, Action> {
  readonly start: State
  readonly steps: readonly ExploredStep<State, Action>[]
}

/** Rebuilds a path from the indices of its initial state and its actions. */
export function replayed<State, Action>(
  system: ExploredSystem<State, Action>,
  indices: readonly number[],
): Path<State, Action> {
  const start: State = system.starts[indices[0]!]!
  const steps: ExploredStep<State, Action>[] = []
  let before: State = start
  for (const index of indices.slice(1)) {
    const action = system.actions(before)[index]!
    const after = system.next(before, action)
    assert(after !== undefined, 'the same actions lead to the same states again')
    steps.push({ before, action, after })
    before = after
  }
  return { start, steps }
}

/** Formats a path as numbered steps. */
export function describePath<State, Action>(
  system: ExploredSystem<State, Action>,
  { steps }: Path<State, Action>,
): string {
  const width = String(steps.length).length
  return steps.map((step, i) => `${String(i + 1).padStart(width)}. ${system.describe(step)}`).join('\n')
}
