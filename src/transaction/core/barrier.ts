import type { StepOperation } from './saga.ts'

/**
 * `do`: for the first time. `skip`: there is nothing left to do. `too late`: an action that was done already, or called off
 * before it came. `forgotten`: an action was confirmed that has left no mark, so that its work is lost.
 */
export type Verdict = 'do' | 'skip' | 'too late' | 'forgotten'

/**
 * The marks that an operation leaves where it works, in the transaction of its work and in this order; one that is there
 * already stays as it is. Who comes to an end marks the action as well: if that comes later, it finds itself done.
 */
export function barrierOpsOf(operation: StepOperation): readonly StepOperation[] {
  return operation === 'action' ? ['action'] : ['action', operation]
}

/** What to do, by those of its marks that were not there before. */
export function barrierVerdict(operation: StepOperation, added: readonly StepOperation[]): Verdict {
  const hasActed = !added.includes('action')
  if (operation === 'action') return hasActed ? 'too late' : 'do'
  if (!hasActed) return operation === 'cancel' ? 'skip' : 'forgotten'
  return added.includes(operation) ? 'do' : 'skip'
}
