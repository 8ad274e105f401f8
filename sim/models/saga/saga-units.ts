import type { StepOperation } from '../../../src/inbox/core/index.ts'
import type { Decision, Saga, SagaStep } from '../../../src/transaction/core/index.ts'

export type LogRequest =
  | { readonly type: 'add'; readonly gid: string; readonly steps: readonly SagaStep[] }
  | {
      readonly type: 'decide'
      readonly gid: string
      readonly decision: Decision
      readonly steps: readonly SagaStep[] | undefined
    }
  | { readonly type: 'take'; readonly names: readonly string[] }
  | {
      readonly type: 'postpone'
      readonly saga: Pick<Saga, 'gid' | 'attempt' | 'decision'>
      readonly left: readonly SagaStep[]
      readonly delayMs: number
    }
  | { readonly type: 'forget'; readonly gid: string }

/** The result of a request to the saga log. */
export interface LogResult {
  /** Whether a step was added. */
  readonly isAdded: boolean
  readonly decision: Decision | undefined
  /** Transactions whose work lease the caller now holds. */
  readonly claimed: readonly Saga[]
  /** Undecided transactions that seem abandoned. */
  readonly left: readonly string[]
}

/** Identifies one operation of one step. */
export interface StepCall {
  readonly gid: string
  readonly number: number
  readonly operation: StepOperation
}

export interface LogUnit {
  readonly question: LogRequest
  readonly nowMs: number
}

/** One transaction of a provider's database. */
export interface StepUnit extends StepCall {
  readonly marks: readonly StepOperation[]
  readonly isDone: boolean
}
