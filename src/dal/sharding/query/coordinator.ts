import { abortable, BackgroundTask, invalidOption, shownError } from '../../../platform/base/index.ts'
import { nodeTaskWorld } from '../../../platform/host/index.ts'
import { TaskLog } from '../../../platform/telemetry/index.ts'
import type { DatabaseHandle, Transactions } from '../../../transaction/index.ts'
import { dalError, rulesOf } from '../../core/index.ts'
import type { Cluster, Coordinator } from '../../runtime/cluster.ts'
import type { LayoutGuard } from '../layout/layout-guard.ts'
import type { ResolvedShardedOptions } from '../options.ts'

type ConnectOptions = Exclude<ResolvedShardedOptions['transactions'], Transactions | undefined>

/** Limits of the task that adds the sources which were down at the start, in ms. */
const RETRY = { timeoutMs: 60_000, backoffMs: 250, backoffMsMax: 5_000 }

/**
 * The transaction manager of the option `transactions`: the application's, or one that is connected here.
 *
 * `connect` needs an answer from each of its databases. If a source is down at the start, the manager therefore starts with the
 * others, and a new one replaces it when that source returns. The application's manager has all sources, but each is used
 * only after it was compared with the layout.
 */
export class ShardCoordinator implements Coordinator {
  readonly #cluster: Cluster
  readonly #guard: LayoutGuard
  readonly #options: ResolvedShardedOptions
  readonly #retry: BackgroundTask
  /** The application's manager. */
  readonly #given: Transactions | undefined
  /** The manager that was connected here, and so is closed here. */
  #own: Transactions | undefined
  /** Resolves when the managers that `#own` has replaced are closed. */
  #retired: Promise<unknown> = Promise.resolve()
  /** The sources that transactions can use. */
  #handles = new Map<number, DatabaseHandle>()
  /** By source, the request in flight that asks whether it is up. */
  readonly #pings: (Promise<unknown> | undefined)[] = []
  /** By source, the first of those requests, if the start has not waited for its end. */
  #firstPings: readonly (Promise<unknown> | undefined)[] = []
  #adding: Promise<void> | undefined
  /** The last attempt, if it has failed. */
  #failure: { readonly sources: string; readonly error: unknown } | undefined
  #isClosed = false

  constructor(cluster: Cluster, guard: LayoutGuard, options: ResolvedShardedOptions) {
    this.#cluster = cluster
    this.#guard = guard
    this.#options = options
    this.#given = 'run' in options.transactions! ? options.transactions : undefined

    // Also an idle process needs all sources, because its manager recovers the transactions of dead processes.
    this.#retry = new BackgroundTask(nodeTaskWorld, {
      ...RETRY,
      run: async (signal) => {
        await abortable(
          this.#reachable().then((sources) => this.#add(sources)),
          signal,
        )
        if (!this.#isComplete) throw this.unavailable()
      },
      reporter: new TaskLog('start of the transactions across shards'),
    })
  }

  get transactions(): Transactions | undefined {
    return this.#given ?? this.#own
  }

  get usesApplicationPools(): boolean {
    return this.#given !== undefined
  }

  /** Fails for wrong options. With a manager of its own, it can tell them from an outage only if all sources are up. */
  async open(): Promise<void> {
    const sources = await this.#reachable()
    this.#firstPings = [...this.#pings]
    if (this.#given || sources.length === this.#cluster.sources.length) await this.#add(sources)
    if (!this.#isComplete) this.#retry.wake()
  }

  refresh(needed?: readonly number[]): Promise<void> | undefined {
    if (this.#isComplete) return undefined

    // A source may only be slow to accept its first connection, and a transaction cannot add it after it has begun.
    const firstPings = this.#firstPings.filter(
      (_, source) => !needed || needed.includes(source) || source === this.#logSource,
    )

    // An attempt that has failed is left to the background task, because it may take as long as a timeout.
    return Promise.allSettled(firstPings)
      .then(() => this.#reachable())
      .then((sources) => (this.#failure?.sources === sources.join() ? undefined : this.#add(sources)))
      .catch(() => {})
  }

  async handleOf(source: number, manager?: Transactions): Promise<DatabaseHandle> {
    const handle = this.#handles.get(source)
    const isMissing = manager && !manager.databases[this.#cluster.sources[source]!.name]
    if (!handle || isMissing) throw this.unavailable()
    return handle
  }

  unavailable(): Error {
    const missing = this.#cluster.sources.filter((_, source) => !this.#handles.has(source))
    if (missing.length === 0)
      return dalError('DAL_UNAVAILABLE', 'the transaction began while a source was down; retry it')

    const cause = this.#failure?.error
    const reason = cause === undefined ? 'a source has not answered since the start' : shownError(cause)
    const message = `transactions across shards cannot use ${missing.map(({ name }) => name).join(', ')} yet: ${reason}; retry when all sources are up`
    return dalError('DAL_UNAVAILABLE', message, { cause })
  }

  async close(): Promise<void> {
    this.#isClosed = true
    void this.#retry.stop()

    const closing = (async () => {
      await this.#adding?.catch(() => {})
      await Promise.all([this.#own?.close(), this.#retired])
    })()
    // A manager waits for its transactions. Those on a silent source end when its connections are destroyed.
    const isCleanup = this.#cluster.connectionsInUse === 0
    const drains = this.#cluster.sources.map(({ health }) => health.drain(closing, isCleanup))
    void Promise.allSettled(drains)

    // Without its log, a manager can neither commit across sources nor release its lease, which expires by itself.
    await (drains[this.#logSource] ?? closing)
  }

  /** The source whose URL is also that of the decision log, or -1. */
  get #logSource(): number {
    const { log } = this.#options.transactions as Partial<ConnectOptions>
    return this.#cluster.sources.findIndex(({ url }) => url === String(log))
  }

  get #isComplete(): boolean {
    return this.#handles.size === this.#cluster.sources.length
  }

  async #reachable(): Promise<number[]> {
    const answers = await this.#cluster.askAll((source, index) => {
      this.#pings[index] ??= source
        .check((session) => session.scalar('select 1'))
        .finally(() => {
          this.#pings[index] = undefined
        })
      return this.#pings[index]
    })
    return answers.flatMap(({ status }, source) => (status === 'fulfilled' ? [source] : []))
  }

  /** Makes these sources usable. Attempts do not overlap. */
  async #add(sources: readonly number[]): Promise<void> {
    while (this.#adding) await this.#adding
    const added = sources.filter((source) => !this.#handles.has(source))
    if (added.length === 0 || this.#isClosed) return

    this.#adding = this.#given ? this.#verify(this.#given, added) : this.#connect(sources)
    try {
      await this.#adding
      this.#failure = undefined
    } catch (error) {
      this.#failure = { sources: sources.join(), error }
      throw error
    } finally {
      this.#adding = undefined
    }
  }

  async #connect(reachable: readonly number[]): Promise<void> {
    const { sources } = this.#cluster
    const options = this.#options.transactions as ConnectOptions
    const down = sources.filter((_, source) => !reachable.includes(source))
    // One source needs no manager, and an attempt with a log that is down could only wait for its timeout.
    if (down.length > 0 && reachable.length < 2) return
    const logSource = down.find((source) => source === sources[this.#logSource])
    if (logSource)
      throw dalError('DAL_UNAVAILABLE', `the decision log is in ${logSource.name}, which is down`)

    const handles = new Map<number, DatabaseHandle>()
    for (const source of reachable) handles.set(source, await sources[source]!.handle())
    const databases = Object.fromEntries(
      [...handles].map(([source, handle]) => [sources[source]!.name, handle]),
    )
    const { connect } = await import('../../../transaction/index.ts')
    const transactions = await connect({ createTables: this.#options.createTables, ...options, databases })

    // The earlier manager finishes its transactions.
    this.#retired = Promise.allSettled([this.#retired, this.#own?.close()])
    this.#own = transactions
    this.#handles = handles
  }

  /** Checks that the databases which the application's manager has under the names of these sources are those sources. */
  async #verify(transactions: Transactions, added: readonly number[]): Promise<void> {
    const { engine, sources } = this.#cluster
    const handles = sources.map(({ name }) => {
      const handle = transactions.databases[name]
      if (handle && !('selectFrom' in handle)) return handle
      throw invalidOption(
        'sharded',
        `transactions.databases.${name}`,
        handle,
        'a pool or SQLite file for each source, under its name',
      )
    })

    const { utcOffsetSql } = rulesOf(engine.name)
    const { utcOffset } = engine
    for (const source of added) {
      const { name, control } = sources[source]!
      await transactions.run({ independent: true }, async (tx) => {
        const session = engine.sharding!.adopt(await tx.use(handles[source]!), name, await control.open())
        await this.#guard.checkSession(source, session)
        if (utcOffsetSql && utcOffset && Number(await session.scalar(utcOffsetSql)) * 1_000 !== utcOffset.ms)
          throw invalidOption(
            'sharded',
            `the time zone of transactions.databases.${name}`,
            utcOffset.ms === 0 ? 'not UTC' : 'not that of utcOffset',
            `time_zone = '${utcOffset.text}' on its connections`,
          )
      })
      this.#handles.set(source, handles[source]!)
    }
  }
}
