import {
  abortable,
  assert,
  type BackgroundTask,
  isFenbuError,
  optionError,
  shown,
  shownError,
} from '../../platform/base/index.ts'
import { connectorOf, DedicatedConnection, isReadOnlyError } from '../../sql/clients/internal.ts'
import { classifySqlError } from '../../sql/connection/index.ts'
import { reaching, sharesPool } from '../../sql/internal.ts'
import type { Settings, WorkflowsOptions } from '../options.ts'
import { workflowTask } from '../tasks.ts'
import { request, WorkflowDatabase, withDeadline } from './database.ts'
import { CHANNEL } from './notifications.ts'
import { RunStore } from './run-store.ts'

/** The way to the runs that remains when the application's pool is full or silent. */
export interface WorkerConnection {
  readonly store: RunStore
  /** The failure of the last attempt to connect. */
  readonly problem: unknown
  /** Connects in the background, and again after each loss. */
  start(): void
  /** Replaces the connection if it leads to a read-only server. */
  check(): void
  /** Sets the receiver of the payloads that other processes send on `CHANNEL`. */
  onNotification(listener: (payload: string) => void): void
  close(): Promise<void>
}

/** The share of the lease, and the least time in ms, that a statement or a transaction gets once it has its turn. */
const TURN_SHARE = 1 / 12
const TURN_MS_MIN = 1_000
/** The same for connecting. */
const CONNECT_SHARE = 1 / 6
const CONNECT_MS_MIN = 2_000
/** Least time between two reconnects that no statement waits for, in ms. */
const RECONNECT_GAP_MS = 1_000

/** The expressions for the name of the current database. */
const DATABASE_NAME = { postgres: 'current_database()::text', mysql: 'database()' }
/** The queries whose rows distinguish a running server from its copies, which have its system identifier too. */
const SERVER = {
  postgres: 'select (extract(epoch from pg_postmaster_start_time()) * 1000)::bigint::text as started_ms',
  // ProxySQL stops sharing a connection after a statement with `@`.
  mysql: `show variables where variable_name in ('hostname', 'port', 'server_id', 'server_uuid')`,
}
const LEASE_CLIENTS = {
  postgres: 'new pg.Pool({ connectionString, max: 1, connectionTimeoutMillis: 2_000 })',
  mysql: 'mysql.createPool({ uri, connectionLimit: 1, connectTimeout: 2_000 })',
}

/** Prepares a connection with the settings of the client, without opening it. Undefined if the client hides them. */
export async function deriveConnection(
  where: string,
  main: WorkflowDatabase,
  { leaseMs }: Settings,
): Promise<WorkerConnection | undefined> {
  const { dialect, local } = main
  assert(dialect !== 'sqlite', 'a worker on SQLite needs no connection of its own')
  const connector = await reaching(where, () =>
    withDeadline(where, () => connectorOf(local.client as object)),
  )
  if (connector === undefined) return undefined

  let listener: ((payload: string) => void) | undefined
  let mayListen = dialect === 'postgres'
  const connection = new DedicatedConnection(connector, {
    dialect,
    connectTimeoutMs: Math.max(CONNECT_MS_MIN, Math.ceil(leaseMs * CONNECT_SHARE)),
    onLost: () => connecting.schedule(0),
    onNotification: (channel, payload) => channel === CHANNEL && listener?.(payload),
  })
  const database = main.through(local.through(connection.orm), turnMsOf(leaseMs))
  const connecting: BackgroundTask = workflowTask("the workflow worker's own connection", {
    gapMs: RECONNECT_GAP_MS,
    async run(signal) {
      await abortable(connection.open(), signal)
      await checkPrivileges(database, signal)
      if (!mayListen) return

      // A failure closes the connection, which a server or a proxy without LISTEN would cause again and again.
      await database.query(`listen ${CHANNEL}`, [], signal).catch((error: unknown) => {
        if (classifySqlError('postgres', error) !== 'not-supported') throw error
        mayListen = false
      })
    },
  })

  let isStarted = false
  return {
    store: new RunStore(database),
    get problem() {
      // The worker reports a read-only server itself.
      return isReadOnlyError(dialect, connecting.problem) ? undefined : connecting.problem
    },
    start() {
      if (!isStarted) connecting.schedule(0)
      isStarted = true
    },
    check: () => connecting.schedule(0),
    onNotification(given) {
      listener = given
    },
    async close() {
      const stopped = connecting.stop()
      connection.close()
      await stopped
    },
  }
}

/** The refusal of a definition in a process whose worker would have no connection of its own. */
export function needsLeaseClient(where: string, { dialect, local }: WorkflowDatabase): Error {
  const example = LEASE_CLIENTS[dialect as keyof typeof LEASE_CLIENTS]
  return optionError(
    'OPTION_INVALID',
    `${where}: a worker needs a connection of its own for its leases, and this client of ${local.orm.name} hides its settings: add the option leaseClient: ${example}, or concurrency: 0 if this process is to execute no runs`,
  )
}

/** Opens the option `leaseClient`. A worker would give up the runs that it does not find there, so a wrong database or server is refused. */
export async function openLeaseClient(
  where: string,
  main: WorkflowDatabase,
  { leaseClient, ...options }: WorkflowsOptions,
  { leaseMs }: Settings,
): Promise<WorkerConnection> {
  const refusal = (text: string): Error => optionError('OPTION_INVALID', `${where}: leaseClient ${text}`)
  const { dialect } = main
  if (dialect === 'sqlite') throw refusal('cannot help on SQLite, which has one writer: leave it out')

  const lease = await WorkflowDatabase.open(`${where}: leaseClient`, leaseClient, {
    ...options,
    createTables: false,
  })
  if (lease.dialect !== dialect)
    throw refusal(`is a client of ${lease.dialect}: give it the same database as the client`)
  if (sharesPool(main.local, lease.local))
    throw refusal('has the same pool as the client: give it a pool of its own')

  const tableOf = (database: WorkflowDatabase): Promise<string> =>
    request(where, async (signal) => {
      const [row] = await database.query<{ name: string }>(
        `select ${DATABASE_NAME[dialect]} as name`,
        [],
        signal,
      )
      return `${row?.name}.${database.table}`
    })
  const expected = await tableOf(main)
  const found = await tableOf(lease)
  if (found !== expected)
    throw refusal(
      `uses ${shown(found)}, and the client ${shown(expected)}: give both the same database and schema`,
    )

  await request(where, (signal) =>
    checkPrivileges(lease, signal).catch((error: unknown) => {
      if (isFenbuError(error)) throw error
      throw refusal(
        `cannot update a run (${shownError(error)}): give it the privileges and the server of the client`,
      )
    }),
  )

  // In a transaction, a proxy that splits reads sends the query to the primary.
  const serverOf = (database: WorkflowDatabase): Promise<string> =>
    request(where, async (signal) => {
      const rows = await database.transaction((query) => query<object>(SERVER[dialect]), signal)
      return rows.flatMap(Object.values).join()
    })
  if ((await serverOf(lease)) !== (await serverOf(main)))
    throw refusal('reaches another server than the client: create both from the same address')

  // Its pool connects by itself, and the application closes it.
  const store = new RunStore(main.through(lease.local, turnMsOf(leaseMs)))
  return {
    store,
    problem: undefined,
    start() {},
    check() {},
    onNotification() {},
    close: async () => lease.local.stopPolling(),
  }
}

function turnMsOf(leaseMs: number): number {
  return Math.max(TURN_MS_MIN, Math.ceil(leaseMs * TURN_SHARE))
}

/** The first late statement may come weeks later, so an update of no row checks the privileges now. */
async function checkPrivileges(database: WorkflowDatabase, signal: AbortSignal): Promise<void> {
  await database.query(`update ${database.table} set stamp = stamp where name = $1 and id = $1`, [''], signal)
}
