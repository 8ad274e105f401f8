import type { PostgresClient } from '../../../platform/engines/index.ts'
import type { LockDriver, LockSession } from '../../session/lock-session.ts'
import { type LockConnections, openLockConnections } from './lock-connections.ts'
import { lockSchemaOf } from './lock-tables.ts'
import { PostgresLockSession } from './postgres-session.ts'
import { lockStatements } from './statements.ts'
import { Sweeper } from './sweeper.ts'

/** Lock driver for one PostgreSQL database. */
export class PostgresLocks implements LockDriver {
  readonly #to: string | PostgresClient
  readonly #schema: string | undefined
  readonly #createsTables: boolean
  #connections: Promise<LockConnections> | undefined

  /** `schema` is for a database with several deployments. */
  constructor(to: string | PostgresClient, schema: string | undefined, createsTables: boolean) {
    this.#schema = schema
    this.#createsTables = createsTables
    this.#to = to
  }

  async open(ttlMs: number): Promise<LockSession> {
    this.#connections ??= openLockConnections(this.#to)
    const connections = await this.#connections
    const engine = connections.commands
    const statements = lockStatements(await lockSchemaOf(engine, this.#schema, this.#createsTables))
    const sweeper = new Sweeper(engine, statements)
    sweeper.start()
    try {
      const [row] = await engine.query<{ readonly domain: string }>(statements.domain)
      return new PostgresLockSession(connections, statements, sweeper, ttlMs, `postgres:${row!.domain}`)
    } catch (error) {
      await sweeper.close()
      throw error
    }
  }

  async close(): Promise<void> {
    // A failure to open has already been reported to the caller of the lock.
    const connections = await this.#connections?.catch(() => undefined)
    await Promise.all([connections?.commands.close(), connections?.renewals.close()])
  }
}
