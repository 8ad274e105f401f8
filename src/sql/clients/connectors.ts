// Finds the settings with which each client opens its connections. docs/internals/private-members.md lists the members.
import { assert } from '../../platform/base/index.ts'
import { isDrizzle, isOnPostgresJs } from './adapters/drizzle.ts'
import { isKnex } from './adapters/knex.ts'
import { isKysely } from './adapters/kysely.ts'
import { corePoolOf } from './adapters/mysql2.ts'
import { isPrisma } from './adapters/prisma.ts'
import { isSequelize } from './adapters/sequelize.ts'
import { isDataSource } from './adapters/typeorm.ts'
import {
  adopt,
  type Connector,
  type DriverConnection,
  mariaDbConnectorOf,
  mysqlConnectorOf,
  pgConnectorOf,
  postgresJsConnectorOf,
} from './direct-connections.ts'
import { hasMethods } from './shape.ts'

/** The object that the application has given to `PrismaClient` as `adapter`. */
interface PrismaAdapter {
  readonly adapterName?: string
  readonly externalPool?: object | null
  connect(): Promise<{ underlyingDriver(): object; dispose(): Promise<void> }>
}

interface KnexClient {
  readonly config: { readonly pool?: object; readonly connectionPool?: object }
  getPoolSettings(pool: object | undefined): {
    create(): Promise<DriverConnection>
    destroy(connection: DriverConnection): Promise<unknown>
  }
}

interface SequelizeManager {
  readonly config: { readonly replication?: { readonly write?: object } }
  _connect(config: object): Promise<DriverConnection>
  _disconnect(connection: DriverConnection): Promise<unknown>
}

interface TypeOrmDriver {
  /** `pg`. */
  readonly master?: object
  /** `mysql2`, without and with replicas. */
  readonly pool?: object
  readonly poolCluster?: { readonly _nodes?: { readonly MASTER?: { readonly pool: object } } }
}

/** Set by `dialect()` of `fenbu/dal` on its adapter. */
interface DalAdapter {
  fenbuDriverPool?(): Promise<object>
}

/**
 * The way to open a further connection to the primary of a client of PostgreSQL or MySQL. Undefined if the client hides its
 * settings, as Kysely does with its own dialects.
 */
export async function connectorOf(client: object): Promise<Connector | undefined> {
  if (isPrisma(client)) return ofPrisma(client._engineConfig?.adapter as PrismaAdapter | undefined)
  if (isKnex(client)) return ofKnex(client.client as unknown as KnexClient)
  if (isKysely(client)) return ofDal(client.getExecutor().adapter as DalAdapter)
  if (isDrizzle(client)) {
    const { $client } = client.$primary ?? client
    return isOnPostgresJs(client) ? postgresJsConnectorOf($client) : ofPool($client)
  }
  if (isDataSource(client)) {
    const { master, pool, poolCluster } = Reflect.get(client, 'driver') as TypeOrmDriver
    return ofPool(master ?? pool ?? poolCluster?._nodes?.MASTER?.pool)
  }
  return isSequelize(client)
    ? ofSequelize(client.connectionManager as unknown as SequelizeManager)
    : ofPool(client)
}

function ofPool(pool: object | undefined): Connector | undefined {
  return pool && (pgConnectorOf(pool) ?? mysqlConnectorOf(corePoolOf(pool)))
}

async function ofPrisma(adapter: PrismaAdapter | undefined): Promise<Connector | undefined> {
  // A new pool of `pg` opens no connection by itself.
  if (adapter?.adapterName === '@prisma/adapter-pg')
    return ofPool(adapter.externalPool ?? (await adapter.connect()).underlyingDriver())
  if (adapter?.adapterName !== '@prisma/adapter-mariadb') return undefined

  // With `disposeExternalPool`, the adapter gives its pool only to Prisma.
  const probe = await adapter.connect().catch(() => undefined)
  if (probe === undefined) return undefined
  await probe.dispose()

  // Reading the settings needs a connection, whose failure must not stop the start.
  let connector: Connector | undefined
  return async (signal, events) => {
    if (connector === undefined) {
      const opened = await adapter.connect()
      connector = await mariaDbConnectorOf(opened.underlyingDriver()).finally(() => opened.dispose())
    }
    return connector(signal, events)
  }
}

function ofKnex(client: KnexClient): Connector | undefined {
  const { pool, connectionPool } = client.config
  if (connectionPool !== undefined) return ofPool(connectionPool)
  if (!hasMethods(client, 'getPoolSettings')) return undefined

  const { create, destroy } = client.getPoolSettings(pool)
  return async (signal, events) => {
    const connection = await create()
    return adopt(connection, async () => destroy(connection), signal, events)
  }
}

function ofSequelize(manager: SequelizeManager): Connector | undefined {
  if (!hasMethods(manager, '_connect', '_disconnect')) return undefined

  return async (signal, events) => {
    const connection = await manager._connect(manager.config.replication?.write ?? manager.config)

    // With replicas, the error listener of Sequelize would throw without this member.
    Object.assign(connection, { queryType: 'write' })
    return adopt(connection, () => manager._disconnect(connection), signal, events)
  }
}

function ofDal({ fenbuDriverPool }: DalAdapter): Connector | undefined {
  if (fenbuDriverPool === undefined) return undefined

  return async (signal, events) => {
    const connector = ofPool(await fenbuDriverPool())
    assert(connector !== undefined, 'the pools of fenbu/dal are those of pg and mysql2')
    return connector(signal, events)
  }
}
