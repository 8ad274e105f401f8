import { Socket } from 'node:net'
import { withoutCredentials } from '../../../platform/base/index.ts'
import { withinTime } from '../../../platform/engines/index.ts'
import { ConnectionLog } from '../../../platform/engines/shared.ts'
import { AbandonedStatements, LIST_TIMEOUT_MS } from '../abandoned-statements.ts'
import { loadPg } from '../drivers.ts'
import { OwnedSockets } from '../owned-sockets.ts'
import { PoolHealth } from '../pool-health.ts'
import { isSqlRefusal } from '../sql-errors.ts'
import { CancellableClient, type PostgresResult } from './cancellable-client.ts'
import { privilegeAdvice } from './privileges.ts'
import { runningOnPostgres } from './running-statements.ts'
import { type ClientClass, checkingClient } from './tls-files.ts'
import { parsePostgresUrl, postgresConfig } from './url.ts'

interface PostgresPool {
  on(event: 'connect' | 'acquire', listener: (client: unknown) => void): unknown
  on(event: 'release', listener: (error: unknown, client: unknown) => void): unknown
  connect(): Promise<unknown>
  end(): Promise<void>
}

interface PooledClient {
  on(event: 'error', listener: () => void): unknown
  release(isDiscarded?: boolean): void
  end(): Promise<void>
}

interface TimedPool {
  /**
   * Runs a statement as a transaction of its own. Rejects with the driver's error, or at the time limit. If the
   * statement gets no answer, `onAbandoned` first gets a promise of its end on the server.
   */
  query(
    text: string,
    values?: unknown[],
    onAbandoned?: (ended: Promise<void>) => void,
  ): Promise<PostgresResult>
  end(): Promise<void>
}

/** A pool of connections to a PostgreSQL database. `settings` are options of the pool. */
export async function openPostgresPool(
  url: string,
  settings: object = {},
  sockets?: OwnedSockets,
): Promise<PostgresPool> {
  const pg = await loadPg()
  const config = await postgresConfig(parsePostgresUrl(url), pg.Client)
  const Client = sockets ? withOwnedSocket(checkingClient(pg.Client), sockets) : checkingClient(pg.Client)
  const pool = new pg.Pool({ ...config, Client, ...settings })
  // The next query gets a new connection, or the error.
  pool.on('error', () => {})
  return pool
}

/**
 * A pool whose `close` cancels the running statements and closes their connections. The driver's `end` would wait for them, and
 * a server process that waits for a lock does not notice a closed connection.
 */
export async function openInterruptiblePostgresPool(
  url: string,
): Promise<{ readonly pool: PostgresPool; close(): Promise<void> }> {
  const pool = await openPostgresPool(url)
  const lent = new Set<PooledClient>()
  pool.on('acquire', (client) => lent.add(client as PooledClient))
  pool.on('release', (_, client) => lent.delete(client as PooledClient))
  const interrupt = async (pooled: PooledClient): Promise<void> => {
    pooled.on('error', () => {})
    const client = new CancellableClient(pooled, url)
    // The driver queues this statement, so it is answered once the running one has ended.
    void client.query('select 1')
    if (!(await client.isDone())) await client.cancel()
    await pooled.end()
  }
  return { pool, close: async () => void (await Promise.all([...[...lent].map(interrupt), pool.end()])) }
}

/**
 * A pool with a time limit for connecting and for each statement. A statement that gets no answer keeps its place in the
 * pool until it has ended on the server.
 */
export async function openTimedPostgresPool(
  url: string,
  timeoutMs: number,
  size: number,
): Promise<TimedPool> {
  const sockets = new OwnedSockets()
  const pool = await openPostgresPool(url, { connectionTimeoutMillis: timeoutMs, max: size }, sockets)
  // The pool does not listen while a client is in use. The statement gets the error too.
  pool.on('connect', (client) => (client as PooledClient).on('error', () => {}))
  const log = new ConnectionLog('postgres', withoutCredentials(url))
  pool.on('connect', () => log.connected())
  const health = new PoolHealth('postgres')
  const settings = { connectionTimeoutMillis: Math.max(timeoutMs, LIST_TIMEOUT_MS) }
  const abandoned = new AbandonedStatements(() => runningOnPostgres(url, sockets, settings))
  const connect = async (): Promise<PooledClient> => {
    for (;;) {
      const pooled = (await pool.connect()) as PooledClient
      if (!health.isRetired(pooled)) return pooled
      pooled.release(true)
    }
  }
  return {
    async query(text, values, onAbandoned) {
      const pooled = await connect().catch((error: unknown) => {
        log.failed(error)
        if (abandoned.count > 0)
          (error as Error).message += ` (fenbu's pool has size ${size}${abandoned.explanation})`
        throw error
      })
      const client = new CancellableClient(pooled, url, sockets)
      const sentMs = performance.now()
      try {
        const result = await withinTime(client.query(text, values), { timeoutMs, signal: undefined })
        pooled.release()
        return result
      } catch (error) {
        if (health.survives(pooled, error)) pooled.release()
        else if (isSqlRefusal('postgres', error)) pooled.release(true)
        else {
          const ended = abandoned.untilEnded((listed) => text.includes(listed), sentMs)
          onAbandoned?.(ended)
          // The driver counts a closed client until it is released.
          const closed = client.cancel().then(() => void pooled.end())
          void Promise.all([ended, closed]).then(() => pooled.release(true))
        }
        const advice = privilegeAdvice(error, text)
        if (advice !== '') (error as Error).message += advice
        throw error
      }
    },
    end() {
      // The pool ends first, or it would give the places that become free to its waiters.
      const ending = pool.end()
      abandoned.close()
      return sockets.close(ending)
    },
  }
}

/** A client class whose sockets belong to `sockets`. */
function withOwnedSocket(Client: ClientClass, sockets: OwnedSockets): ClientClass {
  return class extends Client {
    constructor(config: unknown = {}) {
      // Every version of pg 8 takes a socket, and only later ones a factory. A spread would lose the password,
      // which the pool makes non-enumerable.
      const copy = Object.defineProperties({}, Object.getOwnPropertyDescriptors(config))
      super(Object.assign(copy, { stream: sockets.add(new Socket()) as unknown as () => Socket }))
    }
  }
}
