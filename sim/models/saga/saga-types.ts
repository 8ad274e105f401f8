import type { ModelTypes } from '../../simulator/index.ts'
import type { SagaDisk } from './saga-disk.ts'
import type { LogRequest, LogResult, LogUnit, StepCall, StepUnit } from './saga-units.ts'

export interface SagaTypes extends ModelTypes {
  message: AskLog | LogAnswer | CallStep | ResolvePivot | StepAnswer
  unit: LogUnit | StepUnit
  disk: SagaDisk
  operation: Order
  settings: SagaSettings
}

export interface SagaSettings {
  /** True for TCC, whose steps are confirmed on commit. */
  readonly hasConfirm: boolean
}

/** A client's transaction: a sequence of steps, each at one provider. */
export interface Order {
  /** Provider numbers, taken modulo the number of providers. */
  readonly providers: readonly number[]
  /** The number of a step that fails, if any. 0 is the commit of the pivot. */
  readonly impossible?: number
  /** The provider whose database the log names as the pivot, if any. */
  readonly pivot?: number
  /** The transaction does not use its pivot after all, so the log decides it. */
  readonly skipsPivot?: boolean
  /** A pause before the commit, in which other processes may recover the transaction. */
  readonly pauseMs?: number
}

/** A request to the log. It is accepted at most once, and only by the incarnation named in `connection`. */
export interface AskLog {
  readonly type: 'ask'
  readonly id: number
  readonly connection: number
  readonly question: LogRequest
}

export interface LogAnswer {
  readonly type: 'reply'
  readonly id: number
  readonly connection: number
  /** Undefined if the request was refused. */
  readonly result: LogResult | undefined
}

export interface CallStep extends StepCall {
  readonly type: 'call'
  readonly id: number
  readonly isPossible: boolean
}

/** Asks whether a pivot has committed, and prevents it if not. `StepAnswer.isDone` is the answer. */
export interface ResolvePivot {
  readonly type: 'resolve'
  readonly id: number
  readonly gid: string
}

export interface StepAnswer {
  readonly type: 'called'
  readonly id: number
  readonly isDone: boolean
}
