// Whether a guarded function has reached its barrier. A saga skips the compensation of an action that has not.
import type { RunningStep } from '../platform/step/index.ts'
import { txError } from '../sql/internal.ts'

const guardedFunctions = new WeakSet<object>()
const states = new WeakMap<RunningStep, 'started' | 'withdrawn'>()

/** Marks a function that has no effect before it calls `noteStart`. */
export function markGuarded<Guarded extends object>(guarded: Guarded): Guarded {
  guardedFunctions.add(guarded)
  return guarded
}

export function isGuarded(work: object): boolean {
  return guardedFunctions.has(work)
}

/** Called before the first barrier row of a step is written. Fails if its cancel may have been skipped. */
export function noteStart(step: RunningStep): void {
  if (states.get(step) === 'withdrawn')
    throw txError('TX_STEP_OVER', `step ${step.number} of ${step.gid} had failed before it got a connection`)
  states.set(step, 'started')
}

/** Keeps a step from reaching its barrier. False if it has reached it, or was withdrawn before. */
export function withdraw(step: RunningStep): boolean {
  if (states.has(step)) return false
  states.set(step, 'withdrawn')
  return true
}
