import type { Operation } from '../history/operation.ts'

/**
 * The sequential specification of an object. A history is linearizable if each operation can be assigned an instant
 * between its invocation and its return such that, in this order, the object gives the observed results.
 */
export interface SequentialObject<State> {
  readonly initial: State
  /**
   * The state after the operation, or undefined if its result is impossible in `state`. An undefined `result` matches
   * any. Must not modify `state`, and must return the same object if nothing changed.
   */
  apply(state: State, operation: Operation): State | undefined
  /** Equal for equal states and for no others. */
  identify(state: State): string
  /**
   * True if an operation that would change nothing now can safely be linearized now. This holds for reads, but not for
   * a write of the current value, which may be needed later.
   */
  isRead(operation: Operation): boolean
}
