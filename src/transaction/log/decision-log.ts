import type { AsyncClosable } from '../../platform/base/index.ts'
import type { CoordinatorRecord } from '../../protocols/atomic-commit/index.ts'
import type { SagaLog } from './saga-log.ts'

export type CommitRecord = Extract<CoordinatorRecord, { readonly type: 'commit' }>

/**
 * The durable log of commit decisions and coordinator leases. A coordinator id outlives the process that leases it: the
 * next owner reads its records, commits the transactions that were decided, and rolls back the rest (presumed abort).
 * Each acquisition raises the epoch (`epochs.ts`), which fences all later writes of the previous owner.
 */
export interface DecisionLog extends AsyncClosable {
  /** The saga log, in the same store. */
  readonly sagas: SagaLog
  /** A number that changes with each answer of the log's server. Undefined for a file. */
  readonly answers?: number
  /** Acquires a lease for a starting process. Reuses a released or expired coordinator id if there is one. */
  acquire(): Promise<CoordinatorLease>
  /** Acquires the expired leases, and the released ones among `names`, for recovery. Skips the ids in `own`. */
  acquireExpired(names: readonly string[], own: readonly string[]): Promise<readonly CoordinatorLease[]>
  /** Returns those of `names` that are coordinator ids of this log. */
  known(names: readonly string[]): Promise<readonly string[]>
}

/** Access to the log without a lease, for operators' tools. */
export interface DecisionLogView extends AsyncClosable {
  readonly sagas: SagaLog
  /** Lists all coordinators. `databases`: the caller's databases, as `identitiesOf` returns them. */
  coordinators(databases: readonly string[]): Promise<readonly CoordinatorInfo[]>
  /**
   * Removes a database's identity from the coordinators without a live lease, so that a replacement can use its name.
   * The identities in `gone` are removed from all coordinators.
   */
  forgetIdentity(database: string, gone: readonly string[]): Promise<void>
  /** The commit decisions of a coordinator that are still in the log. */
  decided(coordinator: string): Promise<readonly CommitRecord[]>
  /** Returns those of `transactions` that have a commit decision. */
  committed(transactions: readonly string[]): Promise<readonly string[]>
}

export interface CoordinatorInfo {
  readonly name: string
  readonly epoch: number
  readonly lives: boolean
  /** The lease was released with no transaction left to recover. */
  readonly isFinished: boolean
  /** The coordinator's databases that the caller lacks. Acquiring the lease requires all of them. */
  readonly missing: readonly string[]
}

/** The lease on one coordinator id. It is valid until another process acquires it. */
export interface CoordinatorLease {
  /** The coordinator id. It is unique and part of each transaction id, so a prepared branch names its coordinator. */
  readonly name: string
  /** The records of earlier owners. */
  readonly records: readonly CoordinatorRecord[]
  /** Set if the log is known, without a write, to be unable to store records. */
  readonly loss?: Error | undefined
  /** Writes all records or none. False if the lease is lost. Idempotent. */
  write(records: readonly CoordinatorRecord[]): Promise<boolean>
  /** Extends the lease; call it well before the expiry. False if the lease is lost. */
  renew(): Promise<boolean>
  /** `isFinished`: no transaction of this coordinator is known to remain in any database. */
  release(isFinished: boolean): Promise<void>
}
