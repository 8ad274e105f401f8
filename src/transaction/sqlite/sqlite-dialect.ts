import { parseTransactionId, type TransactionId } from '../../atomic-commit/index.ts'
import { isFenbuError } from '../../base/index.ts'
import { isSqliteRefusal } from '../../engines/index.ts'
import type { Dialect, Held, Look, Part, PartLimits, Prepared, Session } from '../database.ts'
import { promised } from '../promised.ts'
import type { ReceiptRow } from '../receipts.ts'
import { standardTables } from '../standard-tables.ts'
import type { TableSql } from '../tables.ts'
import { NOW_MS } from './schema.ts'
import type { SqliteFile } from './sqlite-file.ts'
import type { SqliteWork } from './sqlite-session.ts'

interface PreparedRow {
  readonly gid: TransactionId
  readonly since_ms: number
}

/**
 * An SQLite file, which knows no promises by itself. What a transaction has changed is taken back, and kept as statements
 * that do it again; until they are carried out or thrown away nobody else writes to the file.
 */
export class SqliteDialect implements Dialect {
  readonly tables: TableSql = TABLES
  readonly letsGoOfPrepared = true
  readonly queuesStatements = false
  readonly #file: SqliteFile

  constructor(file: SqliteFile) {
    this.#file = file
  }

  isRefusal(error: unknown): boolean {
    return isSqliteRefusal(error) || (isFenbuError(error) && error.code !== 'TX_FILE_FAILED')
  }

  async whyNot(): Promise<string | undefined> {
    const found = this.#file.obstacles
    return found.length === 0 ? undefined : `it has ${found.join(', ')}, whose effects would come twice`
  }

  async identity(session: Session): Promise<string | undefined> {
    const tables = await session.query(`select 1 from sqlite_schema where name = 'fenbu_identity'`)
    if (tables.length === 0) return undefined
    return (await session.query<{ id: string }>('select id from fenbu_identity'))[0]?.id
  }

  async mark(): Promise<void> {
    await this.#file.make('create table if not exists fenbu_identity as select hex(randomblob(16)) as id')
    await this.#file.sync()
  }

  async begin(session: Session, _: Part, { lockTimeoutMs }: PartLimits): Promise<void> {
    await workOf(session).begin(lockTimeoutMs)
  }

  async look(session: Session): Promise<Look> {
    return { hasChanged: workOf(session).look() }
  }

  async prepare(session: Session, { transaction, database }: Part, receipt?: ReceiptRow): Promise<void> {
    if (receipt) await session.query(receipt.text, receipt.values)
    await workOf(session).prepare(transaction, database)
  }

  end(_: Session, { transaction }: Part, decision: 'commit' | 'rollback'): Promise<boolean> {
    return promised((waiter) => this.#file.participant.end(transaction, decision, waiter))
  }

  keep(decision: 'commit' | 'rollback'): Promise<void> {
    return promised((waiter) => this.#file.participant.keep(decision, waiter))
  }

  async commit(session: Session): Promise<void> {
    await workOf(session).commit()
  }

  /** An answer is lost only with the disk. */
  async hasCommitted(): Promise<undefined> {}

  async rollBack(session: Session): Promise<void> {
    workOf(session).rollBack()
  }

  async prepared(session: Session, database: string): Promise<readonly Prepared[]> {
    const rows = await session.query<PreparedRow>(
      'select gid, since_ms from fenbu_prepared where database = $1',
      [database],
    )
    return rows.map(({ gid, since_ms: sinceMs }) => {
      return { transaction: gid, coordinator: parseTransactionId(gid)!.coordinator, database, sinceMs }
    })
  }

  async held(session: Session, { transaction }: Part): Promise<Held | undefined> {
    const rows = await session.query<{ name: string }>(HELD, [transaction])
    return rows.length === 0
      ? undefined
      : { owner: 'whoever may write the file', tables: rows.map(({ name }) => name) }
  }
}

const TABLES = standardTables({
  nowMs: NOW_MS,
  // There is one who writes.
  free: '',
  texts: (parameter) => `(select value from json_each(${parameter}))`,
  async makeTable(session, name, columns, index) {
    await session.query(`create table if not exists ${name} (${columns})`)
    await session.query(`create index if not exists ${name}_index on ${name} ${index}`)
  },
})

/** All of them: in a file there is one who writes. */
const HELD = `select name from sqlite_schema
where type = 'table' and name not like 'fenbu\\_%' escape '\\' and exists (select 1 from fenbu_prepared where gid = $1)`

function workOf({ handle }: Session): SqliteWork {
  return handle as SqliteWork
}
