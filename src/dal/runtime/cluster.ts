import { withoutCredentials } from '../../base/index.ts'
import type { DatabaseHandle, Transactions } from '../../transaction/index.ts'
import { dalError } from '../core/index.ts'
import type { BaseEngine, Engine } from '../engines/engine.ts'
import type { Decode } from '../engines/raw-result.ts'
import type { ResolvedOptions } from '../options.ts'
import { Replicas } from './replicas.ts'
import { LazyPool, Source } from './source.ts'

/** The databases behind one dialect. */
export class Cluster<Kind extends BaseEngine = Engine> {
  readonly engine: Kind
  readonly sources: readonly Source[]
  /** By source; undefined for a source without replicas. */
  readonly replicas: readonly (Replicas | undefined)[]
  readonly columns: ReadonlyMap<string, Decode>
  readonly lockTimeoutMs: number | undefined
  readonly isBestEffort: boolean
  /** Kysely has started the driver, and so will destroy it. */
  isStarted = false
  /** Number of Kysely instances that have begun to use the dialect and are not destroyed. */
  drivers = 0
  /** The last of them was destroyed. Nothing reconnects until another one starts. */
  isDestroyed = false
  /** The coordinator for writes to several sources. */
  transactions: Transactions | undefined
  /** The sources as that coordinator knows them, if the application opened them itself. */
  handles: readonly DatabaseHandle[] | undefined
  /** Called before a source is used. Returns a promise if its layout or schema must be checked first. */
  checkLayout: (source: number) => Promise<void> | undefined = () => undefined

  constructor(options: ResolvedOptions<Kind>, isBestEffort = false) {
    const { engine, poolSize: size, connectTimeoutMs, lockTimeoutMs } = options
    this.engine = engine
    this.columns = options.columns
    this.lockTimeoutMs = lockTimeoutMs
    this.isBestEffort = isBestEffort
    const poolOptions = { size, connectTimeoutMs, lockTimeoutMs }
    const checkOpen = (): void => {
      if (this.isDestroyed)
        throw dalError(
          'DAL_UNAVAILABLE',
          'the database was closed by destroy(); create another Kysely instance',
        )
    }
    this.sources = options.sources.map(
      ({ name, primary }) => new Source(engine, primary, { ...poolOptions, label: name }, checkOpen),
    )
    for (const { connections } of this.sources) connections.link(this.sources[0]!.connections)
    this.replicas = options.sources.map(({ replicas, maxLagMs }, index) => {
      const pools = replicas.map((url) => {
        const label = withoutCredentials(url)
        const open = (size: number): LazyPool =>
          new LazyPool(engine, url, { ...poolOptions, size, label }, checkOpen)
        return { url: label, pool: open(size), control: open(1) }
      })
      return pools.length > 0
        ? new Replicas(this.sources[index]!, engine.replication!, pools, { maxLagMs, connectTimeoutMs })
        : undefined
    })
  }

  async handleOf(source: number): Promise<DatabaseHandle> {
    return this.handles?.[source] ?? this.sources[source]!.handle()
  }

  async close(): Promise<void> {
    await Promise.all(this.replicas.map((replicas) => replicas?.close()))
    await Promise.all(this.sources.map((source) => source.close()))
  }
}
