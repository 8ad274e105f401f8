import type { PostgresClient } from '../../../sql/connection/index.ts'
import { openPostgres } from '../../../sql/connection/postgres/index.ts'
import { inSchema, type LogEngine } from './log-schema.ts'
import { withPoolerAdvice } from './pooler-advice.ts'

const CONNECTIONS_MAX = 8

/**
 * Runs statements concurrently, so that their commits share a sync. Opens only as many connections as are busy at once.
 */
export class ConnectionPool {
  readonly #engines: readonly LogEngine[]
  /** The most recently used connection is reused first. */
  readonly #free: LogEngine[]
  #next = 0

  private constructor(engines: readonly LogEngine[]) {
    this.#engines = engines
    this.#free = [...engines]
  }

  /** A client that the application passed in is a single connection. */
  static async open(to: string | PostgresClient, schema: string | undefined): Promise<ConnectionPool> {
    const count = typeof to === 'string' ? CONNECTIONS_MAX : 1
    // Each connects on first use.
    const engines = await Promise.all(Array.from({ length: count }, () => openPostgres(to)))
    return new ConnectionPool(engines.map((engine) => inSchema(withPoolerAdvice(engine), schema)))
  }

  query<Row>(...given: Parameters<LogEngine['query']>): Promise<readonly Row[]> {
    return this.#withEngine((engine) => engine.query<Row>(...given))
  }

  repeat<Row>(name: string, text: string, values: readonly unknown[]): Promise<readonly Row[]> {
    return this.#withEngine((engine) => engine.repeat<Row>(name, text, values))
  }

  async close(): Promise<void> {
    await Promise.all(this.#engines.map((engine) => engine.close()))
  }

  async #withEngine<Result>(action: (engine: LogEngine) => Promise<Result>): Promise<Result> {
    const free = this.#free.pop()
    // All are busy: queue on one of them, round robin.
    if (free === undefined) return action(this.#engines[this.#next++ % this.#engines.length]!)
    try {
      return await action(free)
    } finally {
      this.#free.push(free)
    }
  }
}
