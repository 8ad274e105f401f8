import type { CoordinatorRecord } from '../../atomic-commit/index.ts'
import type { AsyncClosable } from '../../base/index.ts'
import type { CommitRecord, LastAgent } from './last-agent.ts'
import type { SagaLog } from './saga-log.ts'

/**
 * Where coordinators keep what they decide, and who holds the office of each. An office outlives its holder: the next one
 * finds the records, finishes what was committed and rolls back the rest. From then on nothing of the last holder is
 * taken, however late it wakes up.
 */
export interface DecisionLog extends AsyncClosable {
  /** What steps were begun, in the same place. */
  readonly sagas: SagaLog
  /** An office for a process that begins: one that others have left, if there is one. */
  acquire(): Promise<CoordinatorLease>
  /**
   * The offices of those who have not been heard of for too long, and those of `names` that nobody holds; without those
   * that this process has.
   */
  acquireExpired(names: readonly string[], own: readonly string[]): Promise<readonly CoordinatorLease[]>
  /** Those of the names that are offices of this log. */
  known(names: readonly string[]): Promise<readonly string[]>
}

/** What the log says to those who only look. */
export interface DecisionLogView extends AsyncClosable {
  readonly sagas: SagaLog
  /** All offices. `databases`: those that whoever looks can reach, as `reachOf` names them. */
  coordinators(databases: readonly string[]): Promise<readonly CoordinatorInfo[]>
  /** Offices that nobody holds take any database of this name for theirs from now on. */
  forgetIdentity(database: string): Promise<void>
  /** The decisions of an office that are not forgotten yet. */
  decided(coordinator: string): Promise<readonly CommitRecord[]>
  /** Those of the transactions that are committed. */
  committed(transactions: readonly string[]): Promise<readonly string[]>
}

export interface CoordinatorInfo {
  readonly name: string
  readonly epoch: number
  readonly lives: boolean
  /** It was left in good order. */
  readonly isFinished: boolean
  /** Databases that whoever takes the office must reach, too. */
  readonly missing: readonly string[]
}

/** The office of one coordinator, held until another process takes it. */
export interface CoordinatorLease {
  /** Never given to another coordinator: whoever finds it in a database knows whom to ask. */
  readonly name: string
  /** All that earlier holders have written. */
  readonly records: readonly CoordinatorRecord[]
  /** Where one of the databases commits with the decision. */
  readonly lastAgent?: LastAgent | undefined
  /** Why nothing can be kept any more, where that shows without a write. */
  readonly loss?: Error | undefined
  /** Writes all of them or none; false if somebody else holds the office, and then none. May be called again with the same. */
  write(records: readonly CoordinatorRecord[]): Promise<boolean>
  /** To be called long before the lease ends; false if somebody else holds the office. */
  renew(): Promise<boolean>
  /** `isFinished`: no transaction of this office is left in any database, as far as is known. */
  release(isFinished: boolean): Promise<void>
}
