import { invalidOption } from '../../platform/base/index.ts'
import { type ColumnInfo, isPlainRead, rulesOf } from '../core/index.ts'
import type { RawResult } from '../engines/raw-result.ts'
import type { Session } from '../engines/session.ts'
import type { ResolvedOptions } from '../options.ts'
import { Cluster } from './cluster.ts'
import { type Access, type Connection, type Router, resultsOf } from './connection.ts'
import { COMPILED, freshnessOf, type Query } from './query.ts'
import { UtcCheck } from './utc-check.ts'

/** Sends every statement to the only source, or to one of its replicas. */
export class SingleRouter implements Router {
  readonly cluster: Cluster
  readonly #utc: UtcCheck | undefined

  constructor(options: ResolvedOptions) {
    this.#utc = options.assumesUtc ? new UtcCheck('dialect') : undefined
    this.cluster = new Cluster(options, undefined, [this.#utc])
  }

  /** Without replicas, the first statement reaches the primary, and checks it on its own connection. */
  async open(): Promise<void> {
    if (this.cluster.replicas[0]) await this.#utc?.open(this.cluster)
  }

  async close(): Promise<void> {}

  columnsOf(connection: Connection, _query: Query, table: string): Promise<ColumnInfo[]> {
    return connection.use(0, {}, (session) => this.cluster.engine.sharding!.columnsOf(session, table))
  }

  async inSourcesOf<Result>(
    connection: Connection,
    _query: Query,
    _table: string,
    read: (session: Session) => Promise<Result>,
  ): Promise<Result[]> {
    return [await connection.use(0, {}, read)]
  }

  execute(connection: Connection, query: Query): Promise<RawResult> {
    const { engine } = this.cluster
    return connection.use(
      0,
      this.#accessOf(query),
      (session) => engine.emulate?.(session, query.query, engine.compile) ?? session.query(query),
    )
  }

  async *stream(connection: Connection, query: Query, rows: number): AsyncGenerator<RawResult> {
    const start = (session: Session): AsyncGenerator<RawResult> => session.stream(query, rows)
    yield* resultsOf(await connection.openStream(0, this.#accessOf(query), start))
  }

  #accessOf(query: Query): Access {
    const hint = query[COMPILED]?.hint
    if (hint?.source !== undefined)
      throw invalidOption('route', 'source', hint.source, 'none: dialect() has one source')
    if (this.cluster.replicas[0] && isPlainRead(query.query, rulesOf(this.cluster.engine.name)))
      return { freshness: freshnessOf(hint, 0) }
    return { writes: 'the database', isSticky: true }
  }
}
