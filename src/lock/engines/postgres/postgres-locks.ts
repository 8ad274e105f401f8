import { propertyOf } from '../../../platform/base/index.ts'
import { classifySqlError } from '../../../sql/connection/index.ts'
import type { LockDriver, LockSession } from '../../session/lock-session.ts'
import { SqlQueues } from '../sql/sql-queues.ts'
import { SqlLockSession } from '../sql/sql-session.ts'
import { type LockConnections, openLockConnections } from './lock-connections.ts'
import { lockSchemaOf } from './lock-tables.ts'
import { PostgresRecords } from './postgres-records.ts'
import { PostgresRows } from './postgres-rows.ts'
import { lockStatements } from './statements.ts'

/** Lock driver for one PostgreSQL database. */
export class PostgresLocks implements LockDriver {
  readonly #url: string
  readonly #schema: string | undefined
  readonly #createsTables: boolean
  /** Each session looks for the tables again, because they may have been dropped or moved. */
  readonly #bySchema = new Map<string, { readonly queues: SqlQueues; readonly records: PostgresRecords }>()
  #connections: Promise<LockConnections> | undefined
  #opened: LockConnections | undefined

  /** `schema` is for a database with several deployments. */
  constructor(url: string, schema: string | undefined, createsTables: boolean) {
    this.#schema = schema
    this.#createsTables = createsTables
    this.#url = url
  }

  get problem(): Error | undefined {
    return this.#opened?.commands.problem
  }

  async open(ttlMs: number): Promise<LockSession> {
    this.#connections ??= openLockConnections(this.#url)
    const connections = await this.#connections
    this.#opened = connections
    const engine = connections.commands
    const schema = await lockSchemaOf(engine, this.#schema, this.#createsTables)

    const statements = lockStatements(schema)
    const access = this.#bySchema.get(schema) ?? {
      queues: new SqlQueues(new PostgresRows(connections, statements)),
      records: new PostgresRecords(engine, statements),
    }
    this.#bySchema.set(schema, access)

    await access.queues.domain.load()
    return new SqlLockSession(access.queues, access.records, ttlMs)
  }

  awaitsPrimary(error: unknown): boolean {
    return classifySqlError('postgres', propertyOf(error, 'cause')) === 'read-only'
  }

  async close(): Promise<void> {
    // A failure to open has already been reported to the caller of the lock.
    const connections = await this.#connections?.catch(() => undefined)
    await Promise.all([connections?.commands.close(), connections?.renewals.close()])
  }
}
