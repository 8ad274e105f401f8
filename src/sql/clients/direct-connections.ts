// Connections of each driver that belong to no pool of the application, but have its settings and pass its hooks.
import { EventEmitter } from 'node:events'
import { promisify } from 'node:util'
import { onAbort } from '../../platform/base/index.ts'
import { nodeUnrefTimers } from '../../platform/host/index.ts'
import { loadPostgresJs, postgresStatement } from '../connection/index.ts'
import { PLAIN_ROWS } from './adapters/mysql2.ts'
import { pgQuery } from './adapters/pg.ts'
import type { Query } from './orm.ts'
import { hasMethods, unsupported } from './shape.ts'
import { mysqlRowsOf } from './write-result.ts'

/**
 * Opens one connection, and resolves with its query function. An abort of `signal` closes it, also while it is opening.
 * `onLost` is called if the server or the network has ended it, and `onNotification` for each notification of PostgreSQL.
 */
export type Connector = (signal: AbortSignal, events: ConnectionEvents) => Promise<Query>

export interface ConnectionEvents {
  onLost(): void
  onNotification(channel: string, payload: string): void
}

/** The published declarations must compile without the types of Node. */
interface Socket {
  destroy(): unknown
}

/** A client of `pg`, a callback connection of `mysql2`, or a connection of `mariadb`. */
export interface DriverConnection {
  /** `pg`. */
  readonly connection?: { readonly stream?: Socket }
  /** `mysql2`. */
  readonly stream?: Socket
  on(event: 'error' | 'end', listener: () => void): unknown
  on(event: 'notification', listener: (message: { channel: string; payload: string }) => void): unknown
  query(statement: object, ...rest: unknown[]): unknown
}

interface PgClient extends DriverConnection {
  connect(): Promise<unknown>
  end(): Promise<void>
}

interface PgPool extends EventEmitter {
  readonly Client: new (options: object) => PgClient
  readonly options: {
    onConnect?(client: PgClient): unknown
    verify?(client: PgClient, callback: (error: unknown) => void): void
  }
}

interface MysqlPool extends EventEmitter {
  readonly config: { readonly connectionConfig: object }
  getConnection(callback: (error: unknown, connection: DriverConnection) => void): void
  end(callback: () => void): void
}

interface MariaDbPool extends EventEmitter {
  getConnection(): Promise<{ release(): Promise<void> }>
}

/** The object behind a connection of `mariadb`. */
interface MariaDbCore {
  readonly opts: object
  readonly socket?: Socket
  connect(): Promise<unknown>
}

/** Time that the server gets to close its half of a connection, in ms. A silent server never does. */
const CLOSE_MS = 1_000

/** Undefined unless the pool shows its settings, as a `Pool` of `pg` does. */
export function pgConnectorOf(given: object): Connector | undefined {
  const pool = given as PgPool
  if (typeof pool.Client !== 'function' || pool.options === undefined) return undefined

  return async (signal, events) => {
    const { options } = pool
    const client = new pool.Client(options)
    const query = adopt(client, () => client.end(), signal, events)
    await client.connect()

    await options.onConnect?.(client)
    pool.emit('connect', client)
    if (options.verify) await promisify(options.verify)(client)
    return query
  }
}

/** Undefined unless the pool shows its settings, as a callback pool of `mysql2` does. */
export function mysqlConnectorOf(given: object): Connector | undefined {
  const pool = given as MysqlPool
  if (pool.config?.connectionConfig === undefined) return undefined

  return async (signal, events) => {
    // The pool is the only way to the driver's classes. Its constructor changes the settings that it is given.
    const connectionConfig = copyOf(pool.config.connectionConfig)
    const config = Object.assign(copyOf(pool.config), { connectionConfig, connectionLimit: 1, maxIdle: 1 })
    const own: MysqlPool = Reflect.construct(pool.constructor, [{ config }])

    const connection = await promisify(own.getConnection).call(own)
    const query = adopt(connection, async () => own.end(() => {}), signal, events)
    pool.emit('connection', connection)
    return query
  }
}

/** A pool of `mariadb` shows its settings only in the connection that it passes to the event `acquire`. */
export async function mariaDbConnectorOf(given: object): Promise<Connector> {
  const pool = given as MariaDbPool
  let sample: MariaDbCore | undefined
  const keep = (acquired: MariaDbCore): void => {
    sample = acquired
  }
  pool.on('acquire', keep)
  const lent = await pool.getConnection().finally(() => pool.off('acquire', keep))
  await lent.release()
  if (sample?.opts === undefined)
    throw unsupported(
      'the driver of Prisma',
      'a version of mariadb that hides its settings',
      'add the option leaseClient',
    )

  const { opts, constructor: Core } = sample
  const Connection = lent.constructor
  return async (signal, events) => {
    // The settings of a connection also hold its listeners.
    const core: MariaDbCore = Reflect.construct(Core, [{ ...opts, ...new EventEmitter() }])
    const connection: DriverConnection & { end(): Promise<void> } = Reflect.construct(Connection, [core])
    await core.connect()

    // Its `destroy` would send KILL with this connection's id, which after a failover is that of another session.
    const query = adopt(connection, () => connection.end(), signal, events, core.socket)
    pool.emit('connection', connection)
    return query
  }
}

/** Undefined if fenbu cannot import the package, because a client of `postgres-js` has no reference to its factory. */
export async function postgresJsConnectorOf(client: object): Promise<Connector | undefined> {
  const { options } = client as { readonly options?: object }
  const postgres = options && (await loadPostgresJs())
  if (postgres === undefined) return undefined

  return async (signal, events) => {
    // With `shared`, the driver would take the options as parsed, and both clients would share their state.
    const own = { shared: undefined, shared_types: undefined, transform: undefined, types: undefined }
    const lasting = {
      max: 1,
      idle_timeout: null,
      max_lifetime: null,
      fetch_types: false,
      onclose: events.onLost,
    }
    const sql = postgres({ ...options, ...own, ...lasting, onnotify: events.onNotification })
    onAbort(signal, () => void sql.end({ timeout: 0 }).catch(() => {}))

    await sql.unsafe('select 1')
    return async (text, values) => [...(await sql.unsafe(postgresStatement(text, values)))]
  }
}

/** Takes over a connection for a `Connector`. `end` tells the server to close it. */
export function adopt(
  connection: DriverConnection,
  end: () => Promise<unknown>,
  signal: AbortSignal,
  { onLost, onNotification }: ConnectionEvents,
  socket?: Socket,
): Query {
  connection.on('error', onLost)
  connection.on('end', onLost)
  connection.on('notification', ({ channel, payload }) => onNotification(channel, payload))
  onAbort(signal, () => {
    end().catch(() => {})
    nodeUnrefTimers.after(CLOSE_MS, () =>
      (socket ?? connection.stream ?? connection.connection?.stream)?.destroy(),
    )
  })

  if (hasMethods(connection, 'escapeLiteral')) return pgQuery(connection)
  if (hasMethods(connection, 'batch'))
    return async (sql) =>
      mysqlRowsOf(await connection.query({ sql, ...PLAIN_ROWS, autoJsonMap: false, metaAsArray: false }))

  // A list of values turns `namedPlaceholders` off.
  const query: (statement: object, values: readonly []) => Promise<unknown> = promisify(connection.query)
  return async (sql) => mysqlRowsOf(await query.call(connection, { sql, ...PLAIN_ROWS }, []))
}

/** Unlike a spread, it keeps the class, and a password that is not enumerable. */
function copyOf<Settings extends object>(settings: Settings): Settings {
  return Object.create(Object.getPrototypeOf(settings), Object.getOwnPropertyDescriptors(settings))
}
