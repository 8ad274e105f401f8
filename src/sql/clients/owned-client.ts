import type { EventEmitter } from 'node:events'
import { asOwnWork } from '../../platform/async-context/internal.ts'
import { invalidOption } from '../../platform/base/index.ts'
import { checkoutOf, type Drizzle, drizzleOrm, isDrizzle } from './adapters/drizzle.ts'
import { isPgPool } from './adapters/pg.ts'
import { isPrisma, type PrismaClient, prismaOrm } from './adapters/prisma.ts'
import { type DataSource, isDataSource, typeOrm } from './adapters/typeorm.ts'
import type { Method, Orm } from './orm.ts'
import { checkPrivateMembers, replaceMethod } from './private-members.ts'
import { hasMethods } from './shape.ts'

/** A client that the application has opened for fenbu, which hands it out and closes it. */
export interface OwnedClient<Client> {
  readonly client: Client
  /** The connection options of TypeORM's query cache in Redis, whose keys do not name the database. */
  readonly cacheStore: object | undefined
  /** The tables that the models name together with a schema or, on MySQL, a database, whatever the connection selects. */
  readonly qualifiedTables: readonly QualifiedTable[]
  /** Runs a statement without values, outside of the application's transactions. */
  query(text: string): Promise<readonly object[]>
  close(): Promise<void>
}

export interface QualifiedTable {
  readonly name: string
  readonly schema: string
}

/** Returns a promise if the caller must wait, and rejects it if the client may not be used. */
type Check = () => Promise<unknown> | undefined

/** The checks that precede the use of a client. */
export interface ClientChecks {
  readonly primary: Check
  /** For a read that a replica may answer. It passes while the primary is down. */
  readonly replica: Check
}

/** The operations that Prisma's extension for read replicas sends to a replica, outside of a transaction. */
const PRISMA_READS = /^(?:find|groupBy$|aggregate|count$)/

interface Parts {
  readonly client: object
  readonly cacheStore?: object | undefined
  readonly tables: readonly { readonly name: string; readonly schema?: string | undefined }[]
  orm(): Orm | Promise<Orm>
  close(): Promise<unknown>
}

/**
 * Takes over a client of Prisma, Drizzle or TypeORM. A check precedes each operation of Prisma, and each checkout from the
 * pools of the others. Drizzle on postgres-js has no such place.
 */
export function ownedClient<Client extends object>(
  where: string,
  given: Client,
  checks?: ClientChecks,
): OwnedClient<Client> {
  const { client, cacheStore, tables, orm, close } = partsOf(where, given, checks)
  let adapter: Orm | undefined
  return {
    client: client as Client,
    cacheStore,
    qualifiedTables: tables.flatMap(({ name, schema }) => (schema ? [{ name, schema }] : [])),
    async query(text) {
      adapter ??= await orm()
      const { queryAlone, transaction, queryIn } = adapter
      return asOwnWork(
        () => queryAlone?.(text, []) ?? transaction(async (own) => (await queryIn(own))!(text, [])),
      )
    },
    close: async () => void (await close()),
  }
}

function partsOf(where: string, client: object, checks: ClientChecks | undefined): Parts {
  if (Object(client) === client) {
    if (isPrisma(client)) return prismaParts(client, checks)
    if (isDrizzle(client)) return drizzleParts(where, client, checks)
    if (isDataSource(client)) return typeOrmParts(where, client, checks)
  }
  throw invalidOption(
    where,
    'its type',
    client?.constructor?.name,
    'a Prisma client, a Drizzle database or a TypeORM DataSource',
  )
}

function prismaParts(prisma: PrismaClient, checks: ClientChecks | undefined): Parts {
  const own = prisma as PrismaClient & { $disconnect(): Promise<void> }
  const restore = checks && checkRequests(prisma, checks)
  return {
    client: checks ? withCheck(prisma, checks.primary, checks.replica) : prisma,
    tables: prismaTablesOf(prisma),
    orm: () => prismaOrm(prisma),
    close: () => own.$disconnect().finally(restore),
  }
}

/** An extension that runs the check after those of the application. `$replica()` returns another client, which gets its own. */
function withCheck(prisma: PrismaClient, check: Check, replicaCheck: Check): PrismaClient {
  const { $on, $replica } = prisma as PrismaClient & {
    $on?(...values: unknown[]): unknown
    $replica?(): PrismaClient
  }
  const $allOperations = ({
    args,
    query,
  }: {
    args: unknown
    query(args: unknown): Promise<unknown>
  }): Promise<unknown> => check()?.then(() => query(args)) ?? query(args)

  const client = {
    // An extended client has no `$on`.
    ...($on && { $on: $on.bind(prisma) }),
    ...($replica && {
      $replica(this: PrismaClient): PrismaClient {
        return withCheck($replica.call(this), replicaCheck, replicaCheck)
      },
    }),
  }
  return prisma.$extends({ query: { $allOperations }, client })
}

/**
 * An extension of the application can answer an operation before fenbu's runs, or return a client without it, as `$primary()`
 * does. All clients that were extended from one `PrismaClient` start their operations with its `_request`. Returns a function
 * that restores that method.
 */
function checkRequests(prisma: PrismaClient, checks: ClientChecks): () => void {
  const { _originalClient: base } = prisma as { readonly _originalClient?: object }
  checkPrivateMembers('Prisma', { '_originalClient._request': hasMethods(base, '_request') })

  return replaceMethod([base!, '_request'], (values, original) => {
    const { action, transaction } = values[0] as { readonly action: string; readonly transaction?: object }
    const check = !transaction && PRISMA_READS.test(action) ? checks.replica : checks.primary
    return check()?.then(() => original(...values)) ?? original(...values)
  })
}

/** With the adapter for `pg`, Prisma writes `public` before each table, unless the model or the adapter names a schema. */
function prismaTablesOf({ _engineConfig: config }: PrismaClient): Parts['tables'] {
  if (config?.adapter?.adapterName !== '@prisma/adapter-pg') return []
  return Object.entries(config.runtimeDataModel?.models ?? {}).flatMap(([model, { dbName, schema }]) =>
    schema === undefined
      ? []
      : { name: dbName ?? model, schema: schema ?? config.adapter!.options?.schema ?? 'public' },
  )
}

function drizzleParts(where: string, db: Drizzle, checks: ClientChecks | undefined): Parts {
  const orm = drizzleOrm(where, db)
  const replicas = (db as { readonly $replicas?: readonly Drizzle[] }).$replicas ?? []
  if (checks && orm.checkout) checkBefore(orm.checkout, checks.primary)
  for (const replica of replicas) {
    const checkout = checkoutOf(replica.$client)
    if (checks && checkout) checkBefore(checkout, checks.replica)
  }

  const members = [db.$primary ?? db, ...replicas]
  for (const { $client } of members)
    if (isPgPool($client)) ignoreErrorEvents($client as unknown as EventEmitter)
  return {
    client: db,
    tables: Object.values(db._.schema ?? {}).map(({ dbName, schema }) => ({ name: dbName, schema })),
    orm: () => orm,
    close: () => Promise.all(members.map(({ $client }) => closeDriver($client))),
  }
}

function typeOrmParts(where: string, source: DataSource, checks: ClientChecks | undefined): Parts {
  const own = source as DataSource & {
    readonly driver: object
    readonly entityMetadatas: readonly {
      readonly target: { useDataSource?(source: null): void }
      readonly tableName: string
      readonly schema?: string
      readonly database?: string
    }[]
    destroy(): Promise<void>
  }
  // TypeORM binds a `BaseEntity` to the source that was initialized last, where its `save()` would then write every row.
  for (const { target } of own.entityMetadatas) target.useDataSource?.(null)
  checkPrivateMembers('TypeORM', {
    'driver.obtainMasterConnection': hasMethods(own.driver, 'obtainMasterConnection'),
  })
  if (checks) checkBefore([own.driver, 'obtainMasterConnection'], checks.primary)
  if (checks && hasMethods(own.driver, 'obtainSlaveConnection'))
    checkBefore([own.driver, 'obtainSlaveConnection'], checks.replica)

  const { cache, type } = source.options as {
    readonly type?: string
    readonly cache?: { readonly type?: string; readonly options?: unknown }
  }
  return {
    client: source,
    cacheStore: cache?.type?.includes('redis') ? { options: cache.options } : undefined,
    tables: own.entityMetadatas.map(({ tableName, schema, database }) => ({
      name: tableName,
      schema: type === 'postgres' ? schema : database,
    })),
    orm: () => typeOrm(where, source),
    close: async () => (source.isInitialized ? own.destroy() : undefined),
  }
}

/**
 * `pg` emits a lost connection as an `error` event, which without a listener ends the process, and so the work on all other
 * sources. Drizzle adds no listener. The statements on that connection fail by themselves.
 */
function ignoreErrorEvents(pool: EventEmitter): void {
  const ignore = (): void => {}
  pool.on('error', ignore)
  pool.on('acquire', (client: EventEmitter) => client.off('error', ignore).on('error', ignore))
}

/** The method either takes a callback or returns a promise. */
function checkBefore(checkout: Method, check: Check): void {
  replaceMethod(checkout, (values, original) => {
    const pending = check()
    if (!pending) return original(...values)

    const [callback] = values
    const result = pending.then(() => original(...values))
    if (typeof callback !== 'function') return result
    result.catch((error) => callback(error))
    return undefined
  })
}

async function closeDriver(driver: object): Promise<unknown> {
  const own = driver as { promise(): typeof own; end(options?: object): unknown; close(): unknown }
  if (hasMethods(own, 'promise')) return own.promise().end()
  // Without a timeout, postgres-js waits for ever for a statement whose connection has closed.
  if (hasMethods(own, 'unsafe')) return own.end({ timeout: 5 })
  return hasMethods(own, 'end') ? own.end() : own.close()
}
