/** How a transaction ended, as its steps hear it. */
export type Decision = 'confirm' | 'cancel'

/** What is asked of a step: its work, and later to make that final, or to undo it. */
export type StepOperation = 'action' | Decision

/** Work that commits by itself, before the transaction that it belongs to. */
export interface SagaStep {
  /** From 1, in the order in which they began. */
  readonly number: number
  /** Names the functions that do it; every process that knows them can go on with it. */
  readonly name: string
  /** What its functions are given, as JSON. */
  readonly input: string
  /** Without that there is nothing to tell it when the transaction has committed. */
  readonly hasConfirm: boolean
  /** Its work has not committed but is prepared, and keeps others waiting until it hears the decision. */
  readonly holdsLocks?: true
}

/** A decided transaction, with the steps that are not known to have heard of it. */
export interface Saga {
  readonly gid: string
  readonly decision: Decision
  readonly steps: readonly SagaStep[]
  /** 1 for the process that decided. Whoever takes it over has the next one. */
  readonly attempt: number
  /** Since its first step began. */
  readonly ageMs: number
}
