import { randomUUID } from 'node:crypto'
import { setImmediate as inNextTurn } from 'node:timers/promises'
import { optionError, shownError, TIMER_MS_MAX } from '../../../platform/base/index.ts'
import type { SqlDialect } from '../../../platform/engines/index.ts'
import { withMysqlIdleLimit } from '../../connection/index.ts'
import { type PrismaBase, prismaObserver, rawTextOf } from '../bypass/prisma.ts'
import { driverErrorOf } from '../driver-error.ts'
import { untilAnswered } from '../failed-transaction.ts'
import type { HeldConnection, Interceptor, Orm, Query } from '../orm.ts'
import { checkPrivateMembers } from '../private-members.ts'
import type { Guard } from '../proxy/guard.ts'
import { hasMethods } from '../shape.ts'
import { mysqlRowsOf } from '../write-result.ts'

interface Queryable {
  $queryRawUnsafe(text: string, ...values: readonly unknown[]): Promise<readonly object[]>
  $executeRawUnsafe(text: string, ...values: readonly unknown[]): Promise<number>
  /** The same client or transaction without its last extension. */
  readonly $parent?: Queryable
  /** Not public. */
  readonly _extensions?: { isEmpty?(): boolean }
  readonly $isInterceptedByFenbu?: true
}

export interface PrismaClient extends Queryable {
  $transaction<Result>(work: (transaction: Queryable) => Promise<Result>, options?: object): Promise<Result>
  $extends(extension: object): PrismaClient
  /** Not public. */
  readonly _originalClient?: PrismaBase
  /** Not public. Without `adapter` or `runtimeDataModel`, `shards()` cannot check the schema of the models. */
  readonly _engineConfig?: {
    readonly transactionOptions?: { readonly timeout?: number }
    readonly adapter?: { readonly adapterName?: string; readonly options?: { readonly schema?: string } }
    readonly runtimeDataModel?: { readonly models: Readonly<Record<string, Model>> }
  }
}

interface Model {
  readonly dbName: string | null
  /** Null without `@@schema`. Some builds of the client leave it out. */
  readonly schema?: string | null
}

interface Operation {
  readonly model?: string
  readonly args: unknown
  /** Not public. */
  readonly __internalParams?: { readonly transaction?: { readonly kind?: string } }
  query(args: unknown): Promise<unknown>
}

/**
 * Prisma has no public member that names its provider. Only MySQL runs the first comment, and only PostgreSQL nests the
 * second, so the sum identifies the database.
 */
const PROBE = 'select 1 /*! + 1 */ /* /* */ + 2 -- */\n as sum'
const DIALECTS: Readonly<Record<string, SqlDialect>> = { 1: 'postgres', 3: 'sqlite', 4: 'mysql' }
const LEVELS = { 'read committed': 'ReadCommitted', 'repeatable read': 'RepeatableRead' }
const MYSQL_WRITE = /^(?:insert|update|delete) /
const MYSQL_COMMIT = 'commit and no chain no release'
/** The time limits of fenbu's transaction apply instead of Prisma's. */
const UNLIMITED = { maxWait: TIMER_MS_MAX, timeout: TIMER_MS_MAX }

/** An interactive transaction has neither `$connect` nor `$extends`. */
export function isPrisma(client: object): client is PrismaClient {
  return hasMethods(client, '$queryRawUnsafe', '$transaction', '$connect')
}

export async function prismaOrm(prisma: PrismaClient): Promise<Orm> {
  // Only an extension sees the members of an operation.
  let hasInternalParams = true
  const $allOperations = ({ args, query, __internalParams }: Operation): Promise<unknown> => {
    hasInternalParams = __internalParams !== undefined
    return query(args)
  }
  const extended = hasMethods(prisma, '$extends') ? prisma.$extends({ query: { $allOperations } }) : prisma
  const [row] = await extended.$queryRawUnsafe(PROBE)
  const dialect = DIALECTS[String(Object.values(row!)[0])]!

  const timeoutMs = prisma._engineConfig?.transactionOptions?.timeout
  checkPrivateMembers('Prisma', {
    '_engineConfig.transactionOptions.timeout': timeoutMs,
    '_extensions.isEmpty': extended._extensions?.isEmpty,
    $parent: extended.$parent,
    __internalParams: hasInternalParams,
    '_originalClient._requestHandler.request': hasMethods(prisma._originalClient?._requestHandler, 'request'),
  })

  return {
    name: 'Prisma',
    dialect,
    refusesAfterEnd: true,
    queryIn: async (transaction) =>
      hasMethods(transaction, '$queryRawUnsafe') && !hasMethods(transaction, '$connect')
        ? async (text, values) => {
            // Prisma batches the statements of one tick, and silently skips those behind one that fails. On MySQL some of
            // fenbu's are meant to fail.
            if (dialect === 'mysql') await inNextTurn()
            const given = transaction as Queryable
            const client = given.$isInterceptedByFenbu ? given : withoutExtensions(given)
            return dialect === 'mysql' ? queryOnMysql(client, text) : client.$queryRawUnsafe(text, ...values)
          }
        : undefined,
    // The client of libsql closes a transaction that SQLite has rolled back.
    noticesRollback: dialect === 'sqlite',
    timeoutMs,
    transaction(work, { isolation, idleMs, guard: guardOf } = {}) {
      // Prisma gives up on a busy pool after `maxWait`, two seconds by default, while its plain queries wait.
      // That suits neither fenbu's own statements, such as the renewal of a lease, nor a handler.
      const options = { ...(isolation && { isolationLevel: LEVELS[isolation] }), maxWait: TIMER_MS_MAX }

      // At its timeout Prisma would roll back between the statements of a nested write, or behind a running statement.
      // On MySQL it would also return the connection to the pool with the idle limit.
      const setsLimit = dialect === 'mysql' && idleMs !== undefined
      const isLifted = guardOf !== undefined || dialect === 'postgres' || setsLimit
      const config = isLifted ? { ...options, timeout: TIMER_MS_MAX } : options
      const transact = (
        client: PrismaClient,
        begun: (own: Queryable) => ReturnType<typeof work>,
      ): ReturnType<typeof work> =>
        dialect === 'postgres'
          ? holdingAfterFailure(client, begun, config)
          : client.$transaction(setsLimit ? (own) => withinIdleLimit(own, idleMs, begun) : begun, config)
      if (!guardOf) return transact(prisma, work)

      let guard: Guard
      const client = intercepted(prisma, (text, proceed) => guard.send(text, proceed))
      return transact(client, (own) => {
        guard = guardOf((text) => ownQuery(own)(text, []))
        return work(own)
      })
    },
    withConnection: dialect === 'mysql' ? (work) => withMysqlConnection(prisma, work) : undefined,
    hold: (intercept) => hold(prisma, intercept),
    observer: prismaObserver(prisma._originalClient!),
  }
}

/** Only `$executeRawUnsafe` returns the number of changed rows. */
async function queryOnMysql(client: Queryable, text: string): ReturnType<Query> {
  if (!MYSQL_WRITE.test(text)) return client.$queryRawUnsafe(text)
  return mysqlRowsOf({ affectedRows: await client.$executeRawUnsafe(text) })
}

/** Prisma lends a connection only with a transaction, which is therefore committed at once. */
function withMysqlConnection<Result>(
  prisma: PrismaClient,
  work: (query: Query) => Promise<Result>,
): Promise<Result> {
  return prisma.$transaction(async (own) => {
    // No comment follows the text, because the rules of a proxy may match its end.
    const query: Query = (text) => queryOnMysql(withoutExtensions(own), text).catch(withoutPrismaCode)
    await query(MYSQL_COMMIT, [])
    return work(query)
  }, UNLIMITED)
}

/**
 * MySQL: Prisma releases the connection with its COMMIT or ROLLBACK, and the limit must last until then. So
 * this ends the transaction itself and restores the setting. Prisma's statement then has no effect.
 */
function withinIdleLimit<Result>(
  transaction: Queryable,
  idleMs: number,
  work: (transaction: Queryable) => Promise<Result>,
): Promise<Result> {
  const send = (text: string): Promise<unknown> => ownQuery(transaction)(text, [])
  return withMysqlIdleLimit(send, idleMs, async () => {
    try {
      const result = await work(transaction)
      await send(MYSQL_COMMIT)
      return result
    } catch (error) {
      await send('rollback and no chain no release').catch(() => {})
      throw error
    }
  })
}

/**
 * If `work` fails, keeps the connection from the pool until a rollback has been answered. The caller waits only for the first
 * attempt. Prisma's own ROLLBACK ends the empty transaction that follows.
 */
function holdingAfterFailure<Result>(
  prisma: PrismaClient,
  work: (client: Queryable) => Promise<Result>,
  options: object,
): Promise<Result> {
  return new Promise((resolve, reject) => {
    const begun = (client: Queryable): Promise<Result> =>
      work(client).catch(async (error) => {
        await untilAnswered(
          () => ownQuery(client)('rollback and chain', []),
          () => reject(error),
        )
        throw error
      })
    prisma.$transaction(begun, options).then(resolve, reject)
  })
}

/** Keeps an interactive transaction open. */
function hold(prisma: PrismaClient, intercept: Interceptor): Promise<HeldConnection> {
  return new Promise((resolve, reject) => {
    const keepOpen = (client: Queryable): Promise<never> =>
      new Promise((_, rollBack) =>
        resolve({ client, query: ownQuery(client), release: () => rollBack(RELEASED) }),
      )
    intercepted(prisma, intercept).$transaction(keepOpen, UNLIMITED).catch(reject)
  })
}

/** The client with an extension that passes its operations to the interceptor, except those of `ownQuery`. */
function intercepted(prisma: PrismaClient, intercept: Interceptor): PrismaClient {
  const $allOperations = ({ model, args, query, __internalParams }: Operation): Promise<unknown> => {
    if (__internalParams?.transaction?.kind === 'batch') return Promise.reject(movedToBatch())
    const text = model === undefined ? rawTextOf(args) : undefined
    return text?.includes(OWN) ? query(args) : intercept(text, async () => query(args))
  }
  return prisma.$extends({ query: { $allOperations }, client: { $isInterceptedByFenbu: true } })
}

/** A batch runs on another connection, and commits by itself. */
function movedToBatch(): Error {
  return optionError(
    'OPTION_INVALID',
    "an extension of Prisma has moved an operation into $transaction([…]), where it would commit by itself: pass fenbu a client without that extension, and run the extension's statement, such as set_config, first in the transaction",
  )
}

/** An extension can move a statement into another transaction. */
function withoutExtensions(transaction: Queryable): Queryable {
  let client = transaction
  while (client._extensions?.isEmpty?.() === false) client = client.$parent!
  return client
}

function ownQuery(transaction: Queryable): Query {
  const client = withoutExtensions(transaction)
  return async (text, values) => client.$queryRawUnsafe(`${text} ${OWN}`, ...values).catch(withoutPrismaCode)
}

/** A code such as P1017 (connection closed) has the form of an SQLSTATE, which would mean that the statement had no effect. */
function withoutPrismaCode(cause: unknown): never {
  throw driverErrorOf(cause) === cause ? new Error(shownError(cause), { cause }) : cause
}

/** Marks fenbu's own statements. */
const OWN = `/* fenbu ${randomUUID()} */`
const RELEASED = new Error('fenbu has released the connection')
