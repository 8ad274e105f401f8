// The statements that create a table or add its columns, in each dialect.

import type { SqlDialect } from '../../platform/engines/index.ts'
import { MYSQL_IS_READ_ONLY, mysqlReadOnlyError } from '../connection/index.ts'
import type { StatementSession } from '../session.ts'
import { type PlacedTable, qualifiedName } from './catalog.ts'
import { createIndexSql, SCHEMA_NAME, type Upgrade } from './definitions.ts'
import { createOnce, createSchema, creationLock } from './postgres-creation.ts'

/** The columns that a table lacks, and the indexes of the same upgrades. */
export type Additions = Required<Pick<Upgrade, 'columns' | 'indexes'>>

export interface Ddl {
  /** Creates a missing table. `first` is the name of the first table of its module. */
  create(session: StatementSession, table: PlacedTable, first: string): Promise<void>
  /** The statements that add columns and their indexes. The caller limits their wait for a lock. */
  addColumnsSql(table: string, additions: Additions): readonly string[]
  /** Fails with a `lock-timeout` if the table is in use. False, with nothing changed, if the session cannot limit the wait. */
  addColumns(session: StatementSession, table: string, additions: Additions): Promise<boolean>
}

/** Longest wait of `alter table` for its lock, in s. Later writers of the table queue behind it. MySQL has no smaller unit. */
export const LOCK_WAIT_S = 1

/** MySQL's limits of a wait for a metadata lock, and for a table lock of InnoDB. */
export const MYSQL_LOCK_SETTINGS: readonly string[] = ['lock_wait_timeout', 'innodb_lock_wait_timeout']

const postgres: Ddl = {
  async create(session, { name, schema, create }, first) {
    // Only a schema that the application has named can be missing, and its name is always quoted.
    const named = schema?.startsWith('"') ? schema.slice(1, -1) : ''
    if (SCHEMA_NAME.test(named)) await createSchema(session, named)

    const statements = [
      // `createTablesSql` creates all tables of a module under the lock of the first.
      `perform ${creationLock(first)}`,
      ...(schema === undefined ? [] : [`set local search_path to ${schema}`]),
      create.join(';\n').replace('create table if not exists', 'create table'),
    ]
    await createOnce(session, name, statements.join(';\n'))
  },

  addColumnsSql: (table, { columns, indexes }) => [
    `alter table ${table}\n${columns.map((column) => `  add column if not exists ${column}`).join(',\n')}`,
    ...indexes.flatMap((index) => [
      createIndexSql(table, index),
      ...(index.replaces ? [`alter table ${table} drop constraint if exists ${index.replaces}`] : []),
    ]),
  ],

  /**
   * The first lock blocks no reader or writer. It lets one process at a time queue for the exclusive lock, and it waits longer than
   * the default `deadlock_timeout`, after which the server cancels an autovacuum of the table.
   */
  addColumns: (session, table, additions) =>
    runAll(session, [
      `do $$ begin
set local lock_timeout = '${2 * LOCK_WAIT_S}s'; lock table ${table} in share update exclusive mode;
set local lock_timeout = '${LOCK_WAIT_S}s'; ${postgres.addColumnsSql(table, additions).join('; ')};
end $$`,
    ]),
}

const mysql: Ddl = {
  async create(session, table) {
    await readMysqlServer(session)
    const name = new RegExp(`\\b${table.name}\\b`, 'g')
    await runAll(
      session,
      table.create.map((text) => text.replace(name, () => qualifiedName(table))),
    )
  },

  /** Only MariaDB runs the comments. */
  addColumnsSql(table, { columns, indexes }) {
    const changes = [
      ...columns.map((column) => `  add column /*M! if not exists */ ${column}`),
      ...indexes.map((index) => `  add index /*M! if not exists */ ${index.name} (${index.columns})`),
    ]
    return [`alter table ${table} /*M! wait ${LOCK_WAIT_S} */\n${changes.join(',\n')}`]
  },

  async addColumns(session, table, additions) {
    const statements = mysql.addColumnsSql(table, additions)
    const { isMariaDb, limits } = await readMysqlServer(session)
    if (isMariaDb) return runAll(session, statements)

    // MySQL has no timeout for one `alter table`: it takes no hint, and `max_execution_time` applies only to queries.
    if (session.avoidsSettings) return false
    const set = (valueAt: (at: number) => unknown): Promise<unknown> =>
      session.query(`set session ${MYSQL_LOCK_SETTINGS.map((name, at) => `${name} = ${valueAt(at)}`)}`)
    await set(() => LOCK_WAIT_S)
    try {
      return await runAll(session, statements)
    } finally {
      await set((at) => limits[at])
    }
  },
}

/** An added column changes only the stored schema, so its statement holds the write lock briefly. */
const sqlite: Ddl = {
  create: async (session, { create }) => void (await runAll(session, create)),
  addColumnsSql: (table, { columns, indexes }) => [
    ...columns.map((column) => `alter table ${table} add column ${column}`),
    ...indexes.map((index) => createIndexSql(table, index)),
  ],
  addColumns: (session, table, additions) => runAll(session, sqlite.addColumnsSql(table, additions)),
}

export const DDL: Readonly<Record<SqlDialect, Ddl>> = { postgres, mysql, sqlite }

async function runAll(session: StatementSession, statements: readonly string[]): Promise<true> {
  for (const text of statements) await session.query(text)
  return true
}

/** Fails on a read-only server, which would let a privileged account change its tables. */
async function readMysqlServer(
  session: StatementSession,
): Promise<{ isMariaDb: boolean; limits: readonly string[] }> {
  const settings = [
    `if(${MYSQL_IS_READ_ONLY}, 'yes', 'no')`,
    ...MYSQL_LOCK_SETTINGS.map((name) => `@@${name}`),
  ]
  const facts = ['version()', ...(session.avoidsSettings ? [] : settings)]
  const [row] = await session.query<{ facts: string }>(`select concat_ws(',', ${facts}) as facts limit 1`)
  const [version = '', isReadOnly, ...limits] = String(row?.facts).split(',')
  if (isReadOnly === 'yes') throw mysqlReadOnlyError('the server has the setting read_only')
  return { isMariaDb: version.includes('MariaDB'), limits }
}
