import { isFenbuError, shownError } from '../../../platform/base/index.ts'
import { engineError, type SqlDialect } from '../../../platform/engines/index.ts'
import { isSqlRefusal } from '../../../sql/connection/index.ts'
import { sqliteOf } from '../../../sql/connection/sqlite/index.ts'
import { LocalDatabase, TABLE_SQL } from '../../../sql/internal.ts'
import { WORKFLOW_TABLE, WorkflowOperator } from '../../../workflow/internal.ts'
import { BUSY_MS, checkFile, type DatabaseTarget, openDatabase } from '../transactions/index.ts'

/** A connection to a database that may have the table `fenbu_workflow`. */
export interface WorkflowTable {
  exists(): Promise<boolean>
  /** Rejects with `ENGINE_TABLE_MISSING` if the table does not exist or is outdated. */
  operator(): Promise<WorkflowOperator>
  close(): unknown
}

/** Creates neither a table nor a file. MySQL ends each statement at `statementMs`. */
export async function openWorkflowTable(
  { name, dialect, url }: DatabaseTarget,
  givenSchema: string | undefined,
  statementMs: number,
): Promise<WorkflowTable> {
  const { handle, close } = await (dialect === 'sqlite' ? openFile(url) : openDatabase(url, statementMs))
  const schema = dialect === 'postgres' ? givenSchema : undefined
  const fail = (error: unknown): Promise<never> => Promise.reject(asEngineError(error, dialect))

  let local: LocalDatabase | undefined
  let operator: WorkflowOperator | undefined

  async function exists(): Promise<boolean> {
    local ??= await LocalDatabase.open(name, handle, { createTables: false, sessionSettings: true }).catch(
      fail,
    )
    return TABLE_SQL[dialect].exists(
      await local.open(),
      schema ? `"${schema}".${WORKFLOW_TABLE}` : WORKFLOW_TABLE,
    )
  }

  return {
    exists,
    async operator() {
      // For an outdated table, the error names the migration.
      operator ??= await WorkflowOperator.open(handle, schema).catch(async (error: unknown) =>
        fail(
          isFenbuError(error, 'ENGINE_TABLE_MISSING') && !(await exists()) ? missingTable(dialect) : error,
        ),
      )
      return operator
    },
    close,
  }
}

/** An application is advised to create the table. An operator has more likely looked in the wrong place. */
function missingTable(dialect: SqlDialect): Error {
  const schema = dialect === 'postgres' ? ", and give the application's option schema as --schema" : ''
  return engineError(
    'ENGINE_TABLE_MISSING',
    `the database has no table ${WORKFLOW_TABLE}: check the URL${schema}`,
  )
}

/** The advice of `TX_UNAVAILABLE` is for an application that creates tables. An operator needs the error of the driver. */
function asEngineError(error: unknown, dialect: SqlDialect): unknown {
  if (!isFenbuError(error, 'TX_UNAVAILABLE')) return error
  const { cause = error } = error
  return engineError(
    isSqlRefusal(dialect, cause) ? 'ENGINE_REFUSED' : 'ENGINE_UNREACHABLE',
    shownError(cause),
    { cause },
  )
}

/** Gives a connection the interface of an SQLite driver. `openSqlite` would add a table to the file, and switch it to WAL. */
async function openFile(url: string): Promise<{ readonly handle: object; close(): void }> {
  await checkFile(url)
  const connection = (await sqliteOf(url)).connect()
  connection.exec(`pragma busy_timeout = ${BUSY_MS}; pragma synchronous = full`)
  const handle = {
    prepare: (text: string) => ({ reader: true, all: () => connection.query(text).rows }),
    exec: (text: string) => connection.exec(text),
    get inTransaction() {
      return connection.inTransaction
    },
  }
  return { handle, close: () => connection.close() }
}
