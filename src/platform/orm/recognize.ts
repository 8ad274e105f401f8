import { drizzleOrm, isDrizzle, isOnPostgresJs } from './drizzle.ts'
import { isKnex, knexOrm } from './knex.ts'
import { isKysely, kyselyOrm } from './kysely.ts'
import { isMysqlPool, mysqlOrm } from './mysql2.ts'
import type { Orm } from './orm.ts'
import { isPgPool, pgOrm } from './pg.ts'
import { isPrisma, prismaOrm } from './prisma.ts'
import { isSequelize, sequelizeOrm } from './sequelize.ts'
import { isSqliteHandle, sqliteOrm } from './sqlite.ts'
import { isDataSource, typeOrm } from './typeorm.ts'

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
