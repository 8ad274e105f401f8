// Reads the limits of the pools of drivers and ORMs.
import { identityOf } from '../../platform/frameworks/index.ts'
import type { Orm } from '../clients/internal.ts'

export interface PoolSettings {
  /** Undefined if the client does not show it, as Kysely and Prisma do not. */
  readonly size: number | undefined
  /** The pool's time limit of a checkout, in ms. Zero or undefined if it has none. */
  readonly waitMs: number | undefined
}

interface Client {
  /** TypeORM: a pool of `pg`, or of `mysql2`. */
  readonly driver?: { readonly master?: object; readonly pool?: object }
  /** The client of Knex, and the connection manager of Sequelize. */
  readonly pool?: object
}

interface Pool {
  /** `pg`. */
  readonly options?: { readonly max?: unknown; readonly connectionTimeoutMillis?: unknown }
  /** `mysql2`, for which 0 means no limit. */
  readonly config?: { readonly connectionLimit?: unknown }
  /** Knex. */
  readonly max?: unknown
  /** Sequelize. */
  readonly maxSize?: unknown
}

/** The pool behind the object from which a client takes its connections, or else that object. */
export function driverPoolOf(client: object): object {
  const { driver, pool } = client as Client
  return driver?.master ?? driver?.pool ?? pool ?? client
}

export function settingsOf({ options, config, max, maxSize }: Pool): PoolSettings {
  const size =
    config?.connectionLimit === 0 ? Infinity : (config?.connectionLimit ?? options?.max ?? max ?? maxSize)
  return { size: positive(size), waitMs: positive(options?.connectionTimeoutMillis) }
}

/** The drivers accept a number as text, such as that of an environment variable. */
function positive(value: unknown): number | undefined {
  return Number(value) > 0 ? Math.ceil(Number(value)) : undefined
}

/** True if two clients are known to take their connections from one pool. */
export function sharesPool(first: LocalClient, second: LocalClient): boolean {
  return identityOf(poolOf(first)) === identityOf(poolOf(second))
}

export function poolSettingsOf(client: LocalClient): PoolSettings {
  return settingsOf(poolOf(client))
}

function poolOf({ client, orm }: LocalClient): object {
  return orm.checkout ? driverPoolOf(orm.checkout[0]) : Object(client)
}

interface LocalClient {
  readonly client: unknown
  readonly orm: Pick<Orm, 'checkout'>
}
