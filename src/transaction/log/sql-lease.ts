import { TaskLog } from '../../platform/telemetry/index.ts'
import type { CoordinatorRecord, TransactionId } from '../../protocols/atomic-commit/index.ts'
import type { CommitRecord, CoordinatorLease } from './decision-log.ts'

/** Number of completed decisions at which they are deleted. */
const ENDED_MAX = 200
/** Most decisions that one statement deletes. New decisions may wait for it on the same connection. */
const REMOVED_MAX = 1_000

/** The statements of one epoch of a coordinator. Each changes nothing once another process has acquired the lease. */
export interface LeaseRows {
  readonly name: string
  readonly epoch: number
  /** Inserts the decisions durably. False if the lease is lost. A failed call is repeated before any other. */
  decide(commits: readonly CommitRecord[]): Promise<boolean>
  /** Deletes the decisions. False only if the lease is lost. */
  forget(transactions: readonly TransactionId[]): Promise<boolean>
  /** It does not wait for other statements. False if the lease is lost. */
  renew(): Promise<boolean>
  release(isFinished: boolean): Promise<void>
}

/** The lease of a log on PostgreSQL or MySQL. */
export class SqlLease implements CoordinatorLease {
  readonly name: string
  readonly records: readonly CoordinatorRecord[]
  readonly #rows: LeaseRows
  /** Completed transactions whose decisions are still in the table. They are deleted in batches. */
  readonly #ended: TransactionId[]
  readonly #reporter = new TaskLog('deletion of completed decisions')
  #forgetting: Promise<void> | undefined
  /** Number of deletions that have failed in a row. */
  #failures = 0

  constructor(rows: LeaseRows, decided: readonly CommitRecord[]) {
    this.name = rows.name
    // The state machine increments the epoch, which acquiring the lease has already done.
    this.records = [
      { type: 'epoch', epoch: rows.epoch - 1 },
      ...decided.filter(({ participants }) => participants.length > 0),
    ]
    // A stored decision may list no database: its only branch committed together with that row, so it is complete.
    this.#ended = decided
      .filter(({ participants }) => participants.length === 0)
      .map(({ transaction }) => transaction)
    this.#rows = rows
  }

  async write(records: readonly CoordinatorRecord[]): Promise<boolean> {
    const commits = records.filter((record) => record.type === 'commit')
    const ends = records.filter((record) => record.type === 'end')

    // Only decisions are written now. An epoch record needs no write, because acquiring the lease has stored the epoch.
    if (commits.length > 0 && !(await this.#rows.decide(commits))) return false

    // Completed decisions are deleted later, in batches. After a deletion has failed, only the lease renewals retry it.
    this.#ended.push(...ends.map(({ transaction }) => transaction))
    if (this.#ended.length >= ENDED_MAX && this.#failures === 0) this.#startForgetting()
    return true
  }

  /** Neither a decision nor a renewal waits for the deletion, or fails with it. */
  #startForgetting(): void {
    this.#forgetting ??= this.#forget()
      .then(
        () => {
          this.#failures = 0
          this.#reporter.recovered()
        },
        (error) => this.#reporter.failed(error, ++this.#failures),
      )
      .finally(() => (this.#forgetting = undefined))
  }

  /** Deletes the decisions that have completed so far. If the lease is lost, the new owner deletes them. */
  async #forget(): Promise<void> {
    for (let left = this.#ended.length; left > 0; left -= REMOVED_MAX) {
      const batch = this.#ended.slice(0, REMOVED_MAX)
      const isOwned = await this.#rows.forget(batch)
      this.#ended.splice(0, isOwned ? batch.length : this.#ended.length)
      if (this.#ended.length === 0) return
    }
  }

  async renew(): Promise<boolean> {
    const isOwned = await this.#rows.renew()
    this.#startForgetting()
    return isOwned
  }

  async release(isFinished: boolean): Promise<void> {
    await this.#forgetting
    this.#startForgetting()
    await this.#forgetting
    // Recovery takes an unfinished coordinator over, and deletes the decisions that are left.
    await this.#rows.release(isFinished && this.#failures === 0)
  }
}
