import { drizzleOrm, isDrizzle, isOnPostgresJs } from './adapters/drizzle.ts'
import { isKnex, knexOrm } from './adapters/knex.ts'
import { isKysely, kyselyOrm } from './adapters/kysely.ts'
import { isMysqlPool, mysqlOrm } from './adapters/mysql2.ts'
import { isPgPool, pgOrm } from './adapters/pg.ts'
import { isPrisma, prismaOrm } from './adapters/prisma.ts'
import { isSequelize, sequelizeOrm } from './adapters/sequelize.ts'
import { isSqliteHandle, sqliteOrm } from './adapters/sqlite.ts'
import { isDataSource, typeOrm } from './adapters/typeorm.ts'
import type { Orm } from './orm.ts'

/**
 * The adapter for a client of an ORM, or undefined if the value is none. Fails with `OPTION_INVALID` if the ORM has a
 * driver that fenbu cannot use. `where` names the argument in that error.
 */
export async function ormOf(where: string, client: unknown): Promise<Orm | undefined> {
  if (!isObject(client)) return undefined
  if (isPrisma(client)) return prismaOrm(client)
  if (isKnex(client)) return knexOrm(where, client)
  if (isKysely(client)) return kyselyOrm(where, client)
  if (isDrizzle(client)) return drizzleOrm(where, client)
  if (isDataSource(client)) return typeOrm(where, client)
  return isSequelize(client) ? sequelizeOrm(where, client) : undefined
}

/** The adapter for a pool or database of a plain driver, or undefined if the value is none. */
export function driverOf(client: unknown): Orm | undefined {
  if (!isObject(client)) return undefined
  if (isPgPool(client)) return pgOrm(client)
  if (isMysqlPool(client)) return mysqlOrm(client)
  return isSqliteHandle(client) ? sqliteOrm(client) : undefined
}

/** Whether `ormOf` or `driverOf` would recognise the value. It need not be connected. */
export function isDatabaseClient(client: unknown): boolean {
  const tests = [
    isPrisma,
    isKnex,
    isKysely,
    isDrizzle,
    isDataSource,
    isSequelize,
    isPgPool,
    isMysqlPool,
    isSqliteHandle,
  ]
  return isObject(client) && tests.some((test) => test(client))
}

/** Whether the value is a client that does not show the size of its pool. */
export function hidesPool(client: unknown): boolean {
  if (!isObject(client)) return false
  return isPrisma(client) || isKysely(client) || (isDrizzle(client) && isOnPostgresJs(client))
}

function isObject(value: unknown): value is object {
  return Object(value) === value
}
