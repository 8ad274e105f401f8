import { checkFunction, quoting, shown, shownError, withTimeout } from '../../platform/base/index.ts'
import { nodeUnrefTimers } from '../../platform/host/index.ts'
import { warnOfDrainTimeout } from '../../platform/telemetry/index.ts'
import { type OwnedClient, ownedClient } from '../../sql/clients/internal.ts'
import {
  type Algorithm,
  algorithmOf,
  type ColumnInfo,
  canonicalKey,
  dalError,
  rulesOf,
} from '../core/index.ts'
import type { BaseEngine } from '../engines/engine.ts'
import { Cluster } from '../runtime/cluster.ts'
import { DRAIN_MS, isOutage } from '../runtime/server-health.ts'
import { LayoutGuard } from '../sharding/layout/layout-guard.ts'
import { type LayoutRecord, mismatch, readRecord } from '../sharding/layout/layout-record.ts'
import type { Shards, ShardsOptions } from './api.ts'
import { sqliteThrough } from './client-session.ts'
import { tryFileLock } from './file-lock.ts'
import { type ResolvedShardsOptions, resolveShardsOptions } from './options.ts'
import {
  checkCaches,
  checkDeclaredTables,
  checkModels,
  checkNewTable,
  inReachable,
  keyAdvice,
  keyColumnsOf,
} from './start-checks.ts'

/**
 * Opens a client of Prisma, Drizzle or TypeORM for each source, and routes keys to them. Each source is an ordinary database of
 * that ORM, migrated by its own tool. The first start records the layout, and a process with another one is refused.
 *
 * ```ts
 * const db = await shards({
 *   sources: { ds0: 'postgres://a/shop', ds1: 'postgres://b/shop' },
 *   tables: { Order: { key: 'userId' } },
 *   client: (connectionString) =>
 *     new PrismaClient({ adapter: new PrismaPg({ connectionString }) }),
 * })
 * const orders = await (await db.of(7)).order.findMany({ where: { userId: 7 } })
 * ```
 */
export async function shards<Client extends object>(options: ShardsOptions<Client>): Promise<Shards<Client>> {
  const resolved = resolveShardsOptions(options)
  checkFunction('shards', 'client', options.client)

  const opened = new OpenShards<Client>(resolved, options)
  try {
    await opened.open()
    return opened
  } catch (error) {
    await opened.close().catch(() => {})
    throw error
  }
}

/**
 * On a server, a client is used only if the layout of its source was compared in the last second, over a connection of fenbu's
 * own. On SQLite the layout is compared once, and a file lock keeps a rebalance from starting until the clients are closed.
 */
class OpenShards<Client extends object> implements Shards<Client> {
  clients: Readonly<Record<string, Client>> = {}
  readonly #options: ResolvedShardsOptions
  readonly #isFile: boolean
  readonly #cluster: Cluster<BaseEngine>
  readonly #guard: LayoutGuard
  readonly #algorithm: Algorithm
  readonly #openClient: (source: number) => Client | Promise<Client>
  /** By source; undefined if the client could not be opened while its source was down. */
  readonly #owned: (OwnedClient<Client> | undefined)[] = []
  /** By source: the check that the client is connected to that database. It is repeated until it has succeeded. */
  readonly #confirmations: (Promise<void> | undefined)[] = []
  readonly #running = new Set<Promise<unknown>>()
  #keyColumns: readonly ColumnInfo[] = []
  #unlock: (() => void) | undefined
  #closing: Promise<void> | undefined

  constructor(options: ResolvedShardsOptions, { sources, client }: ShardsOptions<Client>) {
    const { layout } = options
    this.#options = options
    this.#openClient = (source) => client(String(sources[layout.sources[source]!]), layout.sources[source]!)
    this.#isFile = rulesOf(options.engine.name).isFile

    const engine = this.#isFile
      ? sqliteThrough((name) => this.#owned[layout.sources.indexOf(name)]!)
      : options.engine
    this.#cluster = new Cluster(
      { ...options, engine },
      { checkLayout: (source) => this.#checkLayout(source) },
    )
    this.#guard = new LayoutGuard(this.#cluster, layout, (name) =>
      checkNewTable(this.#cluster, layout.tables.get(name)!),
    )
    this.#algorithm = algorithmOf({ type: 'source' }, layout.sources.length)
  }

  async open(): Promise<void> {
    const { engine, layout, createTables } = this.#options
    if (this.#isFile) await this.#lockAgainstRebalance()

    await this.#openClients()

    const columns = await inReachable(this.#cluster, async (session) => {
      await checkDeclaredTables(engine, session, !createTables)
      return keyColumnsOf(engine, session, layout)
    })
    this.#keyColumns = columns[0]!

    // A source that is down is checked when it is first used.
    await this.#guard.open()

    for (const [source, { health }] of this.#cluster.sources.entries()) {
      if (health.isOverdue) continue
      await this.#clientOf(source).catch((error) => {
        if (!isOutage(error)) throw error
      })
    }
    this.clients = this.#clientsByName()
  }

  async of(key: string | number | bigint): Promise<Client> {
    for (const column of this.#keyColumns) {
      const canonical = canonicalKey(key, column)
      if (canonical !== undefined) return this.#clientOf(this.#algorithm.shardOf(canonical)!.source)
    }
    throw quoting(
      dalError('DAL_KEY_INVALID', `${shown(key)} is no shard key; ${keyAdvice(this.#keyColumns)}`),
      [`${shown(key)} is`],
    )
  }

  async each<Result>(
    work: (client: Client, source: string) => Result | PromiseLike<Result>,
  ): Promise<Result[]> {
    checkFunction('each', 'work', work)

    const running = this.#each(work)
    this.#running.add(running)
    return running.finally(() => this.#running.delete(running))
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #lockAgainstRebalance(): Promise<void> {
    const { name, primary } = this.#options.sources[0]!
    this.#unlock = await tryFileLock(primary, 'shared')
    if (!this.#unlock)
      throw dalError('DAL_REBALANCING', `${name} is being rebalanced; wait for fenbu dal rebalance`)
  }

  /** TypeORM connects when it is opened. If that fails or hangs for a source that is down, `#confirm` opens the client later. */
  async #openClients(): Promise<void> {
    const { sources } = this.#cluster
    const answers = sources.map(
      (source) =>
        this.#isFile ||
        source
          .check((session) => session.scalar('select 1'))
          .then(
            () => true,
            () => false,
          ),
    )

    for (const [source, { health }] of sources.entries()) {
      const opening = this.#ownedClientOf(source)
      const closeLater = (): undefined => void opening.then((late) => late.close()).catch(() => {})

      // A source that is only slow gets its full time, because `clients` cannot wait for it later.
      const answer = answers[source]
      const isOpen = opening.then(
        () => true,
        () => answer,
      )
      const isUp = await Promise.race([isOpen, answer])
      this.#owned[source] = await (isUp ? opening : health.unlessOverdue(opening, false).catch(closeLater))
    }
    checkCaches(this.#options.layout.sources, this.#owned)
  }

  async #ownedClientOf(source: number): Promise<OwnedClient<Client>> {
    const checks = {
      primary: () => this.#checkLayout(source),
      replica: () => this.#cluster.tryCheckLayout(source),
    }
    const where = `shards: the client of ${this.#options.layout.sources[source]}`
    return ownedClient(where, await this.#openClient(source), this.#isFile ? undefined : checks)
  }

  #clientsByName(): Readonly<Record<string, Client>> {
    const clients = {}
    for (const [source, name] of this.#options.layout.sources.entries()) {
      const get = (): Client => {
        const owned = this.#owned[source]
        if (owned) return owned.client
        const message = `the client of ${name} could not be opened while that source was down; of() and each() open it when the source is up`
        throw dalError('DAL_UNAVAILABLE', message)
      }
      Object.defineProperty(clients, name, {
        enumerable: true,
        ...(this.#owned[source] ? { value: get() } : { get }),
      })
    }
    return Object.freeze(clients)
  }

  async #each<Result>(
    work: (client: Client, source: string) => Result | PromiseLike<Result>,
  ): Promise<Result[]> {
    const names = this.#options.layout.sources
    const clients = await Promise.all(names.map((_, source) => this.#clientOf(source)))

    const settled = await Promise.allSettled(
      clients.map(async (client, source) => work(client, names[source]!)),
    )
    // Work that was delayed until after a rebalance has missed the new sources.
    if (!this.#isFile && !this.#closing)
      await this.#guard.checkAfterStatement(0).catch((cause) => {
        const message = `each has run only for ${names.join(', ')}, and the layout has changed meanwhile: ${cause.message}`
        throw dalError('DAL_EACH_FAILED', message, { cause })
      })

    const failure = settled.find((each) => each.status === 'rejected')
    if (!failure) return settled.map((each) => (each as PromiseFulfilledResult<Result>).value)

    const namesOf = (status: string): string =>
      names.filter((_, at) => settled[at]!.status === status).join(', ')
    throw dalError(
      'DAL_EACH_FAILED',
      `each failed for ${namesOf('rejected')} and succeeded for ${namesOf('fulfilled') || 'no source'}; the first error: ${shownError(failure.reason)}`,
      { cause: failure.reason },
    )
  }

  async #clientOf(source: number): Promise<Client> {
    if (this.#closing) throw closedError()

    if (!this.#isFile) {
      await this.#guard.check(source)
      this.#confirmations[source] ??= this.#confirm(source).catch((error) => {
        this.#confirmations[source] = undefined
        throw error
      })
      await this.#confirmations[source]
    }
    return this.#owned[source]!.client
  }

  /** Prisma would connect again after it was closed. */
  #checkLayout(source: number): Promise<void> | undefined {
    return this.#cluster.isDestroyed ? Promise.reject(closedError()) : this.#guard.check(source)
  }

  /** A function `client` that ignores its URL would send every key to one database. */
  async #confirm(source: number): Promise<void> {
    const own = this.#cluster.sources[source]!
    const { name } = own

    if (!this.#owned[source]) {
      const late = await this.#ownedClientOf(source)
      if (this.#closing) return late.close().then(() => Promise.reject(closedError()))
      this.#owned[source] = late
    }
    checkCaches(this.#options.layout.sources, this.#owned)

    const [row] = await this.#owned[source].query('select layout from fenbu_layout')
    const seen: LayoutRecord | undefined = row && JSON.parse(String(Object.values(row)[0]))
    if (seen?.source !== name || seen.id !== (await own.check(readRecord))?.id)
      throw mismatch(
        `the client of ${name} is connected to another database; let it use the URL that it is given`,
      )

    await own.check((session) => checkModels(session, this.#options.layout, this.#owned[source]!))
  }

  async #close(): Promise<void> {
    const { sources } = this.#cluster
    // The application's pools have no deadline, so work on a silent source might never end.
    let stopWaiting!: (value?: unknown) => void
    const waited = new Promise((resolve) => (stopWaiting = resolve))
    void withinDrainTime(
      Promise.allSettled(this.#running),
      'a function of each()',
      'its clients were closed',
    ).then(stopWaiting)
    await Promise.all(sources.map(({ health }) => health.drain(waited).then(stopWaiting)))

    // The pool of a client waits for its transactions.
    const closed = await Promise.allSettled(
      this.#owned.map((owned, source) => {
        const work = `a transaction or statement in ${sources[source]!.name}`
        const closing =
          owned && withinDrainTime(owned.close(), work, 'its client was left to close by itself')
        return closing && sources[source]!.health.drain(closing)
      }),
    )
    await this.#cluster.destroy()

    this.#unlock?.()

    const failure = closed.find((each) => each.status === 'rejected')
    if (failure) throw failure.reason
  }
}

function withinDrainTime(ended: Promise<unknown>, work: string, result: string): Promise<unknown> {
  return withTimeout(nodeUnrefTimers, DRAIN_MS, ended, () => warnOfDrainTimeout(work, DRAIN_MS, result))
}

function closedError(): Error {
  return dalError('DAL_UNAVAILABLE', 'the shards were closed; call shards() again')
}
