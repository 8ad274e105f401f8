import type {
  Branch,
  CommitWrite,
  ThreePhaseMessage,
  TransactionEnd,
  TransactionId,
  TwoPhaseMessage,
} from '../../../src/protocols/atomic-commit/index.ts'
import type { NodeId, RequestId, WriteId } from '../../../src/protocols/consensus/index.ts'
import type { CommitInvariants } from './invariants.ts'

/** A message of 2PC or 3PC. */
export type AnyMessage = TwoPhaseMessage | ThreePhaseMessage

/** A core with its host logic: a coordinator with its application, or a participant with its data. */
export interface Driver<Record> {
  tick(): void
  receive(from: NodeId, message: AnyMessage): void
  written(id: WriteId): void
  /** For a coordinator: begin a transaction and commit it. */
  commit?(request: RequestId, branches: readonly Branch[]): void
  /** For a participant: the work for a transaction is done. */
  vote?(transaction: TransactionId): void
  /** Transactions that it still has to decide, deliver or unlock. */
  readonly unfinished: readonly TransactionId[]
  /** Stock count of each item. */
  readonly counts: readonly number[]
  /** The stock counts to write together with these records. */
  countsWith(write: CommitWrite<Record>): readonly number[]
  /** An independent copy, taken between two steps. */
  clone(host: DriverHost<Record>, invariants: CommitInvariants): Driver<Record>
  fingerprint(): string
}

/** The environment of a driver. It may crash between any two calls. */
export interface DriverHost<Record> {
  readonly nowMs: number
  send(to: NodeId, message: AnyMessage): void
  sendAfter(write: WriteId, to: NodeId, message: AnyMessage): void
  persist(write: CommitWrite<Record>): void
  /** Calls `vote` after a delay that simulates the work. */
  work(transaction: TransactionId): void
  /** Reports the outcome to the application. */
  answer(request: RequestId, end: TransactionEnd): void
  /** A crash point before every other visible effect; false if the node has crashed. */
  reaches(): boolean
  /** Adds a line to the trace. */
  trace(event: string): void
}
