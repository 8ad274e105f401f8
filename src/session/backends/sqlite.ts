import { sleep } from '../../platform/base/index.ts'
import { nodeTimers } from '../../platform/host/index.ts'
import { classifySqlError, retryConflicts } from '../../sql/connection/index.ts'
import { sqliteOf } from '../../sql/connection/sqlite/index.ts'
import { NOW_MS } from '../../sql/index.ts'
import type { Backend, BackendOptions } from './backend.ts'
import { SWEEP_BATCH, sqlBackend } from './sql.ts'
import { createTableSql } from './tables.ts'

const RETRY_MS = 2

/** Sessions in an SQLite file that the processes of one machine share. The event loop blocks during each fsync. */
export async function openSqliteBackend(
  url: string,
  { timeoutMs, createTables }: BackendOptions,
): Promise<Backend> {
  const connection = (await sqliteOf(url)).connect()
  // Fsyncs a commit in every journal mode.
  connection.exec('pragma synchronous = extra')
  const whenFree = <Result>(work: () => Result): Promise<Result> => {
    const deadlineMs = performance.now() + timeoutMs
    return retryConflicts(work, (error) => {
      if (connection.inTransaction) connection.exec('rollback')
      const isBusy = classifySqlError('sqlite', error) === 'lock-timeout'
      return isBusy && performance.now() < deadlineMs ? sleep(nodeTimers, RETRY_MS) : undefined
    })
  }
  /** A prepared statement that fails as busy stays active in some drivers, so the lock is taken before it runs. */
  const inTransaction = <Result>(begin: string, work: () => Result): Promise<Result> =>
    whenFree(() => {
      connection.exec(begin)
      const result = work()
      connection.exec('commit')
      return result
    })
  return sqlBackend({
    createTables,
    name: url,
    dialect: 'sqlite',
    conflicts: [],
    nowMs: NOW_MS.sqlite,
    onDuplicate: 'on conflict do nothing',
    sweep: `delete from fenbu_session where id in (
  select id from fenbu_session where delete_at <= ${NOW_MS.sqlite} limit ${SWEEP_BATCH})`,
    async run<Result>(text: string, values: readonly unknown[]) {
      const begin = text.startsWith('select') ? 'begin; pragma schema_version' : 'begin exclusive'
      const { rows, rowCount } = await inTransaction(begin, () =>
        connection.query<Result>(text, values, true),
      )
      return { rows, count: rowCount }
    },
    async createTable() {
      // A file that holds the application's tables keeps its journal mode.
      await whenFree(() => {
        if (connection.query('select 1 from sqlite_schema limit 1').rowCount === 0)
          connection.exec('pragma journal_mode = wal')
      })
      await inTransaction('begin exclusive', () => connection.exec(createTableSql('sqlite')))
    },
    close: async () => connection.close(),
  })
}
