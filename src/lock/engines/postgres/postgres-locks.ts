import { invalidOption, withoutCredentials } from '../../../platform/base/index.ts'
import type { PostgresClient } from '../../../platform/engines/index.ts'
import type { LockEngine, LockSession } from '../../session/lock-session.ts'
import { type LockConnections, openLockConnections } from './lock-connections.ts'
import { lockSchemaOf, SCHEMA_NAME } from './lock-tables.ts'
import { PostgresLockSession } from './postgres-session.ts'
import { lockStatements } from './statements.ts'
import { Sweeper } from './sweeper.ts'

/** Lock engine for one PostgreSQL database. */
export class PostgresLocks implements LockEngine {
  readonly url: string
  readonly #to: string | PostgresClient
  readonly #schema: string | undefined
  readonly #createsTables: boolean
  #connections: Promise<LockConnections> | undefined

  /** `schema` is for a database with several deployments; a URL names it with the parameter `fenbu_schema`. */
  constructor(
    to: string | PostgresClient,
    schema: string | undefined = schemaParameterOf(to),
    createsTables = true,
  ) {
    this.#schema = checkSchemaName(schema)
    this.#createsTables = createsTables
    this.url = typeof to === 'string' ? withoutCredentials(to) : 'postgres: a client that was handed in'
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

export function checkSchemaName(schema: string | undefined): string | undefined {
  if (schema !== undefined && !(typeof schema === 'string' && SCHEMA_NAME.test(schema)))
    throw invalidOption('lock', 'schema (fenbu_schema)', schema, 'up to 63 letters, digits, _ and -')
  return schema
}

export function schemaParameterOf(to: string | PostgresClient): string | undefined {
  const query = typeof to === 'string' ? /\?([^#]*)/.exec(to)?.[1] : undefined
  return new URLSearchParams(query).get('fenbu_schema') ?? undefined
}
