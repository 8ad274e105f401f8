import { isFenbuError, toPromise } from '../../../platform/base/index.ts'
import { parseTransactionId, type TransactionId } from '../../../protocols/atomic-commit/index.ts'
import { isSqlRefusal } from '../../../sql/connection/index.ts'
import { missingTable, type TableDefinition } from '../../../sql/index.ts'
import type { Session, TableSql } from '../../../sql/internal.ts'
import { sqliteTables } from '../../../sql/internal.ts'
import type { BranchId } from '../branch-id.ts'
import type { RowInsert } from '../commit-markers.ts'
import type { BranchChanges, BranchLimits, Dialect, HeldLocks, PreparedBranch } from '../resource-manager.ts'
import type { SqliteWork } from './session.ts'
import type { SqliteFile } from './sqlite-file.ts'

interface PreparedRow {
  readonly gid: TransactionId
  readonly since_ms: number
}

/**
 * SQLite has no prepare, so this dialect emulates it (ADR 113). Preparing undoes the branch's changes and stores them
 * as a redo record. No other writer can change the file until the record is applied or discarded.
 */
export class SqliteDialect implements Dialect {
  readonly tables: TableSql = sqliteTables
  readonly detachesPrepared = true
  readonly queuesStatements = false
  readonly #file: SqliteFile

  constructor(file: SqliteFile) {
    this.#file = file
  }

  isRefusal(error: unknown): boolean {
    return isSqlRefusal('sqlite', error) || (isFenbuError(error) && error.code !== 'TX_FILE_FAILED')
  }

  async whyCannotPrepare(): Promise<string | undefined> {
    const found = this.#file.obstacles
    return found.length === 0 ? undefined : `it has ${found.join(', ')}, whose effects would be applied twice`
  }

  async identity(session: Session): Promise<string | undefined> {
    if (!(await sqliteTables.exists(session, IDENTITY_TABLE.name))) return undefined
    return (await session.query<{ id: string }>('select id from fenbu_identity'))[0]?.id
  }

  async createIdentity(session: Session, createsTable = true): Promise<void> {
    if (!createsTable && !(await sqliteTables.exists(session, IDENTITY_TABLE.name)))
      throw missingTable(IDENTITY_TABLE.name, 'transaction')
    await this.#file.make(IDENTITY_TABLE.create[0]!)
    // The table may have been emptied, or created from a dump of the schema alone.
    if ((await this.identity(session)) === undefined)
      await this.#file.ownQuery(
        'insert into fenbu_identity select hex(randomblob(16)) where not exists (select 1 from fenbu_identity)',
      )
    await this.#file.sync()
  }

  async begin(session: Session, _: BranchId, { lockTimeoutMs }: BranchLimits): Promise<void> {
    await workOf(session).begin(lockTimeoutMs)
  }

  async inspect(session: Session): Promise<BranchChanges> {
    return { hasChanged: workOf(session).hasChanged() }
  }

  async prepare(session: Session, { transaction, database }: BranchId, marker?: RowInsert): Promise<void> {
    if (marker) await session.query(marker.text, marker.values)
    await workOf(session).prepare(transaction, database)
  }

  complete(_: Session, { transaction }: BranchId, decision: 'commit' | 'rollback'): Promise<boolean> {
    return toPromise((waiter) => this.#file.participant.complete(transaction, decision, waiter))
  }

  syncDecision(decision: 'commit' | 'rollback'): Promise<void> {
    return toPromise((waiter) => this.#file.participant.syncDecision(decision, waiter))
  }

  async commitOnePhase(session: Session): Promise<void> {
    await workOf(session).commit()
  }

  /** The outcome of a commit is unknown only if the disk has failed. */
  async hasCommitted(): Promise<undefined> {}

  async rollBack(session: Session): Promise<void> {
    workOf(session).rollBack()
  }

  async recover(session: Session, database: string): Promise<readonly PreparedBranch[]> {
    const rows = await session.query<PreparedRow>(
      'select gid, since_ms from fenbu_prepared where database = $1',
      [database],
    )
    return rows.map(({ gid, since_ms: sinceMs }) => {
      return { transaction: gid, coordinator: parseTransactionId(gid)!.coordinator, database, sinceMs }
    })
  }

  async heldLocks(session: Session, { transaction }: BranchId): Promise<HeldLocks | undefined> {
    const rows = await session.query<{ name: string }>(HELD, [transaction])
    return rows.length === 0
      ? undefined
      : { owner: 'any process that may write the file', tables: rows.map(({ name }) => name) }
  }
}

export const IDENTITY_TABLE: TableDefinition = {
  name: 'fenbu_identity',
  create: ['create table if not exists fenbu_identity as select hex(randomblob(16)) as id'],
}

/** A prepared branch locks all tables of the file. */
const HELD = `select name from sqlite_schema
where type = 'table' and name not like 'fenbu\\_%' escape '\\' and exists (select 1 from fenbu_prepared where gid = $1)`

function workOf({ handle }: Session): SqliteWork {
  return handle as SqliteWork
}
