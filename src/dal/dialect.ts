import type {
  Compilable,
  CompiledQuery,
  DatabaseIntrospector,
  Dialect,
  DialectAdapter,
  Driver,
  Kysely,
  QueryCompiler,
} from 'kysely'
import { checkKnownOptions, invalidOption } from '../platform/base/index.ts'
import { DATABASE_GROUP } from '../transaction/shared.ts'
import { rulesOf } from './core/index.ts'
import { KYSELY_ENGINES } from './engines/kysely-engines.ts'
import { withMigrationLock, withPolledLock, withWaitWarning } from './migration-lock.ts'
import { DIALECT_OPTIONS, type DialectOptions, resolveOptions, type SourceOption } from './options.ts'
import type { Cluster } from './runtime/cluster.ts'
import type { Router } from './runtime/connection.ts'
import { databaseGroupOf } from './runtime/database-group.ts'
import { DalDriver } from './runtime/driver.ts'
import { COMPILED, type Query, takeHint } from './runtime/query.ts'
import type { ReplicaStatus } from './runtime/replicas.ts'
import { isOutage } from './runtime/server-health.ts'
import { SingleRouter } from './runtime/single-router.ts'
import { resolveShardedOptions, type ShardedOptions } from './sharding/options.ts'
import { logicalIntrospector } from './sharding/query/introspector.ts'
import { type Preview, previewOn } from './sharding/query/preview.ts'
import { ShardRouter } from './sharding/query/shard-router.ts'

/** A Kysely dialect of this module. Give each Kysely instance its own. */
export interface DalDialect extends Dialect {
  /** The state of each read replica. */
  readonly replicas: readonly ReplicaStatus[]
  /** A token for `route({ after })` that covers every write committed so far, so that another process can read them. */
  position(): Promise<string>
}

/**
 * A dialect for PostgreSQL, MySQL, MariaDB, SQLite or SQL Server, on which the same queries give the same values and errors.
 *
 * Support for SQL Server is experimental.
 *
 * ```ts
 * const db = new Kysely<Shop>({ dialect: dialect(process.env.DATABASE_URL) })
 * ```
 */
export function dialect(source: SourceOption | undefined, options: DialectOptions = {}): DalDialect {
  checkKnownOptions('dialect', options, DIALECT_OPTIONS)
  const router = new SingleRouter(resolveOptions('dialect', [[undefined, source]], options, KYSELY_ENGINES))
  return new FenbuDialect(router.cluster, router)
}

/**
 * A dialect that spreads tables over several databases. A statement returns what one database would return, or is refused
 * with a `DAL_*` code. The one exception: a read of several sources has no common snapshot.
 *
 * ```ts
 * const db = new Kysely<Shop>({
 *   dialect: sharded({
 *     sources: { ds0: 'postgres://a/shop', ds1: 'postgres://b/shop' },
 *     tables: {
 *       orders: { key: 'user_id', tablesPerSource: 2 },
 *       regions: 'broadcast',
 *     },
 *     transactions: { log: 'postgres://a/shop' },
 *   }),
 * })
 * ```
 */
export function sharded(options: ShardedOptions): DalDialect {
  const router = new ShardRouter(resolveShardedOptions(options, KYSELY_ENGINES))
  return new FenbuDialect(router.cluster, router)
}

/** Shows where a query of a sharded database would run, without running it. It reads the types of the columns. */
export function preview(query: Compilable | CompiledQuery): Promise<Preview> {
  return previewWithWarnings(query, () => {})
}

/** For `fenbu dal explain`, whose configuration may differ from that of the application. */
export async function previewWithWarnings(
  query: Compilable | CompiledQuery,
  onWarning: (warning: string) => void,
): Promise<Preview> {
  const compiled: Query | undefined =
    typeof (query as Compilable)?.compile === 'function'
      ? (query as Compilable).compile()
      : (query as CompiledQuery)
  const router = compiled?.[COMPILED]?.router
  if (!(router instanceof ShardRouter))
    throw invalidOption('preview', 'query', query, 'a query of a Kysely instance whose dialect is sharded()')
  // Kysely destroys only a driver that has run a statement.
  return previewOn(router, compiled, onWarning).finally(() =>
    router.cluster.hasDriver ? undefined : router.cluster.close(),
  )
}

class FenbuDialect implements DalDialect {
  readonly #cluster: Cluster
  readonly #router: Router
  readonly #shards: ShardRouter | undefined

  constructor(cluster: Cluster, router: Router) {
    this.#cluster = cluster
    this.#router = router
    this.#shards = router instanceof ShardRouter ? router : undefined
  }

  get replicas(): readonly ReplicaStatus[] {
    return this.#cluster.replicas.flatMap((replicas) => replicas?.status ?? [])
  }

  async position(): Promise<string> {
    const { replicas } = this.#cluster
    const answers = await this.#cluster.askAll(async (_, source) => replicas[source]?.position() ?? '')

    // An empty position sends the reads of its source to the primary, so the token still serves the other sources.
    const positions = answers.map((answer) => {
      if (answer.status === 'fulfilled') return answer.value
      if (answers.length > 1 && isOutage(answer.reason) && !this.#cluster.isDestroyed) return ''
      throw answer.reason
    })
    return positions.join(' ')
  }

  createDriver(): Driver {
    return new DalDriver(this.#cluster, this.#router)
  }

  createQueryCompiler(): QueryCompiler {
    const router = this.#router
    const sharded = this.#shards?.sharded
    const { compile } = this.#cluster.engine

    return {
      compileQuery(query, queryId): Query {
        const hint = takeHint(queryId)
        const template = compile(query, { sharded, queryId })
        const { sql, parameters } = template
        if (!sharded && !hint) return { query, queryId, sql, parameters }
        return { query, queryId, sql, parameters, [COMPILED]: { template, hint, router } }
      },
    }
  }

  createAdapter(): DialectAdapter {
    const { engine, sources } = this.#cluster
    // The DAL listens to the errors of its connections, so an inbox or a workflow may give them an idle limit.
    const adapter = Object.assign(engine.createAdapter(), {
      fenbuHandlesDisconnects: true,
      fenbuEngine: engine.name,
      // A worker of workflows opens its own connection with the settings of this pool.
      ...(!this.#shards && { fenbuDriverPool: async () => (await sources[0]!.pool.open()).handle }),
    })
    const { kyselyMigrationLock } = rulesOf(engine.name)
    if (this.#shards || kyselyMigrationLock === 'none')
      return withMigrationLock(adapter, this.#shards?.journal)

    const warning = withWaitWarning(adapter)
    return kyselyMigrationLock === 'advisory' ? withPolledLock(warning) : warning
  }

  createIntrospector(db: Kysely<unknown>): DatabaseIntrospector {
    const own = this.#cluster.engine.createIntrospector(db)
    const introspector = this.#shards ? logicalIntrospector(own, db, this.#shards) : own
    return Object.assign(introspector, {
      [DATABASE_GROUP]: databaseGroupOf(this.#cluster, db, this.#shards !== undefined),
    })
  }
}
