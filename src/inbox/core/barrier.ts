/** An operation of a step. `action` is the forward action of a saga, or the try phase of TCC. */
export type StepOperation = 'action' | 'confirm' | 'cancel'

/**
 * - `do`: first execution.
 * - `skip`: a duplicate confirm or cancel, or an empty compensation.
 * - `too late`: a duplicate action, or one that arrives after its compensation.
 * - `forgotten`: a confirm without the row of its action, whose changes are therefore lost.
 */
export type Verdict = 'do' | 'skip' | 'too late' | 'forgotten'

/**
 * The barrier rows that an operation inserts, in this order and in the transaction of its changes. Confirm and cancel
 * also insert the action's row, so that an action that arrives later is rejected.
 */
export function barrierOpsOf(operation: StepOperation): readonly StepOperation[] {
  return operation === 'action' ? ['action'] : ['action', operation]
}

/** Decides from the rows that were newly inserted whether the operation runs. */
export function barrierVerdict(operation: StepOperation, added: readonly StepOperation[]): Verdict {
  const hasActed = !added.includes('action')
  if (operation === 'action') return hasActed ? 'too late' : 'do'
  if (!hasActed) return operation === 'cancel' ? 'skip' : 'forgotten'
  return added.includes(operation) ? 'do' : 'skip'
}

/**
 * Reads the barrier rows of a pivot. Recovery inserts `cancel` only if it was the first to insert `action`. Undefined if
 * neither the commit nor recovery has inserted that.
 */
export function pivotHasCommitted(ops: readonly string[]): boolean | undefined {
  return ops.includes('action') ? !ops.includes('cancel') : undefined
}
