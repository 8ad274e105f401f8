import { randomUUID } from 'node:crypto'
import type { SqlDialect } from '../../platform/engines/index.ts'
import { nodeTimers } from '../../platform/host/index.ts'
import { classifySqlError, type SqlErrorKind } from '../../sql/connection/index.ts'
import { missingTable } from '../../sql/index.ts'
import type { Backend, Row } from './backend.ts'
import { type OnAbandoned, StatementAdmission } from './statement-admission.ts'

/** Rows per statement of a sweep, which keeps its locks short. */
export const SWEEP_BATCH = 1_000

/** The differences between SQL databases. Statements use `$1`, `$2` and so on, and each commits by itself. */
export interface SqlDatabase {
  readonly name: string
  readonly createTables: boolean
  readonly dialect: SqlDialect
  /** The size of the connection pool, if there is one, and how long a statement waits for a connection. */
  readonly pool?: { readonly size: number; readonly timeoutMs: number }
  /** The errors with which a concurrent transaction makes a statement fail without effect. */
  readonly conflicts: readonly SqlErrorKind[]
  /** Expression for the database's clock, in ms since 1970. */
  readonly nowMs: string
  /** Extends a read with the given number of columns so that it fails on a standby, which may lack a logout or a login. */
  readonly notOnStandby?: (read: string, columns: number) => string
  /** Appended to an insert so that it skips an existing key. */
  readonly onDuplicate: string
  /** Deletes up to `SWEEP_BATCH` rows whose `delete_at` has passed. */
  readonly sweep: string
  run<Result>(
    text: string,
    values: readonly unknown[],
    onAbandoned?: OnAbandoned,
  ): Promise<{ rows: readonly Result[]; count: number }>
  createTable(): Promise<void>
  close(): Promise<void>
}

/** Sessions in the table `fenbu_session`. The user is an indexed column, so the index changes with the row. */
export function sqlBackend(database: SqlDatabase): Backend {
  const insert = `insert into fenbu_session (id, version, record, user_key, delete_at)
values ($1, $2, $3, $4, ${database.nowMs} + $5) ${database.onDuplicate}`
  const update = `update fenbu_session set version = $2, record = $3, user_key = $4, delete_at = ${database.nowMs} + $5
where id = $1 and version = $6`
  const { notOnStandby = (text: string) => text } = database
  const read = notOnStandby('select version, record as text from fenbu_session where id = $1', 2)
  const list = notOnStandby('select id from fenbu_session where user_key = $1', 1)
  const isConflict = (error: unknown): boolean =>
    database.conflicts.includes(classifySqlError(database.dialect, error))
  // The table is created only when it is missing, so that a user without the CREATE privilege can use an existing one.
  const run = async <Result>(text: string, values: readonly unknown[], onAbandoned?: OnAbandoned) => {
    try {
      return await database.run<Result>(text, values, onAbandoned)
    } catch (error) {
      const kind = classifySqlError(database.dialect, error)
      if (kind === 'missing-table') {
        if (!database.createTables) throw missingTable('fenbu_session', 'session')
        await database.createTable()
      } else if (kind !== 'read-only' && !isConflict(error)) throw error
      // After a failover the pool has left the read-only server.
      return database.run<Result>(text, values, onAbandoned)
    }
  }
  const { size = Number.POSITIVE_INFINITY, timeoutMs = 0 } = database.pool ?? {}
  const admission = new StatementAdmission(nodeTimers, size, timeoutMs)
  const change = async (text: string, ...values: unknown[]): Promise<number> => {
    try {
      return (await admission.write((onAbandoned) => run(text, values, onAbandoned))).count
    } catch (error) {
      if (!isConflict(error)) throw error
      return 0
    }
  }
  return {
    name: database.name,
    read: async (key) => (await admission.read(() => run<Row>(read, [key]))).rows[0],
    async write(key, ifVersion, { text, ttlMs, user = null }) {
      const version = randomUUID()
      const values = [key, version, text, user, ttlMs]
      const count = await (ifVersion === undefined
        ? change(insert, ...values)
        : change(update, ...values, ifVersion))
      return count === 1 ? version : undefined
    },
    async keysOf(user) {
      const { rows } = await admission.read(() => run<{ id: string }>(list, [user]))
      return rows.map(({ id }) => id)
    },
    sweep: () => change(database.sweep),
    close: () => database.close(),
  }
}
