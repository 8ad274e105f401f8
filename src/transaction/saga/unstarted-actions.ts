// A saga that times out in the queue of a pool must still cancel its step. That empty compensation takes a
// connection for about as long as a short action does, so at twice its capacity a pool would do nothing else.
// It is needless if the action is itself a guarded function and never reached its barrier, because nothing
// can then take effect later. Any other action may have sent a call that is still in progress.

import { isGuarded, withdraw } from '../../inbox/internal.ts'
import type { RunningStep } from '../../platform/step/index.ts'
import { runningStep } from '../../platform/step/index.ts'
import type { StepFunctions } from './step.ts'

/** Bounds the entries whose cancel another process has run. Without its entry, a cancel runs as usual. */
const UNSTARTED_MAX = 100_000

/** Returns `watched`, the wrappers of `given`, with a cancel that is skipped after an unstarted action. */
export function skippingEmptyCancels<Input, Result>(
  given: StepFunctions<Input, Result>,
  watched: StepFunctions<Input, Result>,
): StepFunctions<Input, Result> {
  const areGuarded = (): boolean => isGuarded(given.action) && isGuarded(given.cancel)
  if (!areGuarded()) return watched

  const unstarted = new Set<string>()
  return {
    ...watched,
    async action(input, call) {
      try {
        return await watched.action(input, call)
      } catch (error) {
        const step = runningStep()
        if (step && areGuarded() && withdraw(step)) {
          if (unstarted.size >= UNSTARTED_MAX) unstarted.clear()
          unstarted.add(keyOf(step))
        }
        throw error
      }
    },
    async cancel(input, call) {
      const step = runningStep()
      if (!step || !unstarted.delete(keyOf(step))) await watched.cancel(input, call)
    },
  }
}

function keyOf({ number, gid }: RunningStep): string {
  return `${number} ${gid}`
}
