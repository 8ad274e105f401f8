import { BARRIER_TABLE, type Barrier } from '../../inbox/internal.ts'
import { abortable, BackgroundTask, shownError, withTimeout } from '../../platform/base/index.ts'
import { commandHint } from '../../platform/base/internal.ts'
import { log } from '../../platform/telemetry/index.ts'
import type { TransactionId } from '../../protocols/atomic-commit/index.ts'
import { classifySqlError } from '../../sql/connection/index.ts'
import type { Session, TransactionWorld } from '../../sql/internal.ts'
import {
  closeTask,
  inContext,
  isConflict,
  NO_CONTEXT,
  RUN_TIMEOUT_MS,
  txError,
  withSession,
} from '../../sql/internal.ts'
import { PIVOT_NUMBER, type SagaStep } from '../core/index.ts'
import type { Branch } from '../resource/branch.ts'
import type { BranchId } from '../resource/branch-id.ts'
import type { AgentOutcome, LastAgent } from '../resource/last-agent.ts'
import type { BranchChanges, ResourceManager } from '../resource/resource-manager.ts'
import { fencePivot, isPivotDatabase, peekPivot, pivotNameOf, pivotStepOf } from './pivot-rows.ts'

/** Runs `work` in a new transaction that has only a branch in the database. */
type RunIn = <Result>(database: ResourceManager, work: (branch: Branch) => Promise<Result>) => Promise<Result>

/** A database whose barrier table this process may write. */
export interface Pivot {
  readonly database: ResourceManager
  /** The entry for the saga log. */
  readonly step: SagaStep
  /** Inserts the barrier row of the transaction `$1`. */
  readonly insert: string
  /** The role whose privileges were checked, and the server that had the identity in `step`. */
  readonly checked: Checked
}

type Checked = Pick<BranchChanges, 'role' | 'server'>

/** Longest time for which the first transactions wait for the barrier tables, in ms. */
const OPEN_MS = 1_000
/** Backoff while a barrier table is unusable, in ms. */
const RETRY_MS = 1_000
const RETRY_MS_MAX = 60_000

/**
 * Pivot transactions (ADR 210). If a transaction has steps and one database, the local commit of that database decides
 * it, and nothing is prepared. The commit inserts a barrier row as the action of step 0. Recovery inserts the same row
 * as a cancel would, and so either finds the commit or prevents it.
 */
export class Pivots {
  /** The first attempt to open the tables. */
  opened: Promise<void> | undefined
  /** Set while transactions wait for that attempt. */
  opening: Promise<void> | undefined
  /** The names of the pivot steps that this process can resolve. */
  readonly names: readonly string[]
  readonly #databases: readonly ResourceManager[]
  readonly #run: RunIn
  readonly #timeoutMs: number
  readonly #world: TransactionWorld
  /** Databases without an entry use two-phase commit. */
  readonly #usable = new Map<ResourceManager, Pivot>()
  /** For each database, the task that tries to open its table until it succeeds, and the end of its first attempt. */
  readonly #openers: readonly { readonly task: BackgroundTask; readonly attempted: Promise<void> }[]
  #isClosed = false

  /** `timeoutMs`: time limit of `resolve`. */
  constructor(
    barriers: readonly Barrier<ResourceManager>[],
    run: RunIn,
    timeoutMs: number,
    world: TransactionWorld,
  ) {
    this.#databases = barriers.map(({ database }) => database)
    this.names = this.#databases.map(pivotNameOf)
    this.#run = run
    this.#timeoutMs = timeoutMs
    this.#world = world
    this.#openers = barriers.map((barrier) => {
      let onAttempt!: () => void
      const attempted = new Promise<void>((resolve) => {
        onAttempt = resolve
      })
      return { task: this.#createOpener(barrier, onAttempt), attempted }
    })
  }

  /** Opens the barrier tables. */
  open(): void {
    if (this.#isClosed) return
    for (const { task } of this.#openers) task.wake()
    this.opened = Promise.all(this.#openers.map(({ attempted }) => attempted)).then(() => {})
    this.opening = withTimeout(this.#world.timers, OPEN_MS, this.opened, () => {}).then(() => {
      this.opening = undefined
    })
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await Promise.all(this.#openers.map(({ task }) => closeTask(this.#world.timers, task)))
  }

  /** Undefined if the database cannot be a pivot. */
  of(database: ResourceManager): Pivot | undefined {
    return this.#usable.get(database)
  }

  /** Opens the table again. The server may have another identity now, as after `pg_upgrade`. */
  reopen(database: ResourceManager): void {
    if (!this.#isClosed) this.#openers[this.#databases.indexOf(database)]!.task.wake()
  }

  /** Uses two-phase commit for this database until the process ends. */
  disable(database: ResourceManager, error: unknown): void {
    if (this.#usable.delete(database)) log('transaction.fallback', { database: database.name, error })
  }

  /** Whether the pivot has committed. If not, it never will. */
  resolve(gid: string, step: SagaStep): Promise<boolean> {
    const database = this.#databases[this.names.indexOf(step.name)]!
    const resolved = inContext(NO_CONTEXT, () => this.#resolveIn(database, gid, step))
    return withTimeout(this.#world.timers, this.#timeoutMs, resolved, () => {
      throw txError('TX_UNAVAILABLE', `no answer from ${database.name} within ${this.#timeoutMs} ms`)
    })
  }

  async #resolveIn(database: ResourceManager, gid: string, step: SagaStep): Promise<boolean> {
    // Rows prove an outcome in any copy of the database. Their absence does so only in the original.
    if (!(await isPivotDatabase(database, step)) && (await peekPivot(database, gid, step)) === undefined)
      throw txError(
        'TX_WRONG_DATABASE',
        `${database.name} is not the database in which ${gid} ran: check its path or URL, or see ${commandHint('fenbu tx show', [gid])}`,
      )
    return this.#run(database, (branch) => fencePivot(database, branch, gid, step))
  }

  #createOpener(barrier: Barrier<ResourceManager>, onAttempt: () => void): BackgroundTask {
    return new BackgroundTask(this.#world, {
      run: (signal) => this.#openTable(barrier, signal).finally(onAttempt),
      timeoutMs: RUN_TIMEOUT_MS,
      backoffMs: RETRY_MS,
      backoffMsMax: RETRY_MS_MAX,
      // A failure is not in the problem list, because two-phase commit gives the same guarantee without the table.
      reporter: {
        failed(error, failures) {
          if (failures === 1) log('transaction.fallback', { database: barrier.database.name, error })
        },
        recovered() {},
      },
    })
  }

  async #openTable({ database, table }: Barrier<ResourceManager>, signal: AbortSignal): Promise<void> {
    await table.create(signal)
    // The check changes nothing, and the timeout of its transaction ends it.
    const checked = await abortable(this.#checkPrivileges(database, table.name), signal)
    const identity = await withSession(database, (session) => database.dialect.identity(session), signal)
    // Only now, because the sweep of a role without the privileges would be a lasting problem.
    await abortable(table.open(), signal)
    const step = pivotStepOf(database, table.name, identity)
    const insert = `insert into ${table.name} (gid, branch, op) values ($1, '${PIVOT_NUMBER}', 'action')`
    this.#usable.set(database, { database, step, insert, checked })
  }

  #checkPrivileges(database: ResourceManager, table: string): Promise<Checked> {
    const { roleAndServerSql } = database.dialect
    return this.#run(database, async (branch) => {
      await branch.query(
        `insert into ${table} (gid, branch, op) select gid, branch, op from ${table} where 1 = 0`,
      )
      // `sql_safe_updates` refuses a constant condition.
      await branch.query(`delete from ${table} where gid is null`)
      return roleAndServerSql === undefined
        ? {}
        : (await branch.query<Checked>(`select ${roleAndServerSql}`))[0]!
    })
  }
}

/** The pivot of one transaction, as the last agent of its coordinator. */
export class PivotAgent implements LastAgent {
  readonly database: string
  hasDeclined = false
  /** The commit was sent. If the transaction is committed, that commit has decided it. */
  hasSent = false
  readonly #pivots: Pivots
  readonly #pivot: Pivot
  #changes: BranchChanges | undefined

  constructor(pivots: Pivots, pivot: Pivot) {
    this.database = pivot.database.name
    this.#pivots = pivots
    this.#pivot = pivot
  }

  async inspect(session: Session, branchId: BranchId, known?: BranchChanges): Promise<BranchChanges> {
    const { database, checked } = this.#pivot
    const changes = known ?? (await database.dialect.inspect(session, branchId))
    // The connections of a pool can have different roles, and another one may lack the privileges on the barrier table.
    this.hasDeclined = changes.role !== checked.role
    if (changes.server !== checked.server) this.#pivots.reopen(database)
    this.#changes = changes
    return changes
  }

  async commit(session: Session, transaction: TransactionId): Promise<void> {
    const { dialect } = this.#pivot.database
    const branchId = { transaction, database: this.database }
    this.hasSent = true
    const { insert: text } = this.#pivot
    if (dialect.commitAfter)
      return dialect.commitAfter(session, branchId, { text, values: [transaction] }, this.#changes!)
    await session.query(text, [transaction])
    await dialect.commitOnePhase(session, branchId)
  }

  async outcome(transaction: string, refusal: unknown): Promise<AgentOutcome> {
    const { database, step } = this.#pivot
    if (refusal !== undefined) {
      if (isFence(refusal)) return 'rolled-back'
      if (namesTable(refusal) && !isConflict(refusal)) this.#pivots.disable(database, refusal)
      // A server may report an error of the commit itself and still commit, when it panics. A file does not.
      if (namesTable(refusal) || database.file) return 'rolled-back'
    }
    return (await this.#pivots.resolve(transaction, step)) ? 'committed' : 'rolled-back'
  }

  explain(cause: unknown): unknown {
    if (!isFence(cause)) return cause
    const text = `another process has recovered the transaction after the coordinator lease expired (leaseMs), and compensates its steps; nothing was committed in ${this.database}: retry the transaction`
    return txError('TX_ABORTED', text, { cause })
  }
}

/** Whether the error is about the barrier table, so that the insert failed and no commit followed. */
function namesTable(error: unknown): boolean {
  return shownError(error).includes(BARRIER_TABLE.name)
}

/** Whether the barrier row existed already. Deferred constraints of the application name other tables. */
function isFence(error: unknown): boolean {
  if (classifySqlError('mysql', error) === 'duplicate-key') return true
  const kinds = [classifySqlError('postgres', error), classifySqlError('sqlite', error)]
  return namesTable(error) && kinds.includes('duplicate-key')
}
