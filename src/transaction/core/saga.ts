/** The outcome of a transaction for its steps. `cancel` is the compensation of a saga, or the cancel phase of TCC. */
export type Decision = 'confirm' | 'cancel'

/** A logged saga or TCC step: work that commits locally before its global transaction is decided. */
export interface SagaStep {
  /** Position in the order in which the steps began, from 1. */
  readonly number: number
  /** Name of the step's definition. Any process that has defined it can confirm or cancel the step. */
  readonly name: string
  /** Argument of the step's functions, as JSON. */
  readonly input: string
  /** False for a saga step, which needs no call after a commit. */
  readonly hasConfirm: boolean
  /** The step is a remote XA branch: it is prepared, not committed, and holds its locks until the decision arrives. */
  readonly holdsLocks?: true
}

/** A decided transaction, with the steps that may still need their confirm or cancel. */
export interface Saga {
  readonly gid: string
  readonly decision: Decision
  readonly steps: readonly SagaStep[]
  /** 1 for the process that logged the decision, and incremented by each new work lease. 0 if only the pivot holds it. */
  readonly attempt: number
  /** Time since the first step began. */
  readonly ageMs: number
}

/**
 * The number of the pivot step. That entry of the log stands for the local commit that decides the transaction. While it
 * is among the steps, the decision `cancel` is provisional: it holds only if the pivot has not committed.
 */
export const PIVOT_NUMBER = 0

export function isPivot({ number }: SagaStep): boolean {
  return number === PIVOT_NUMBER
}
