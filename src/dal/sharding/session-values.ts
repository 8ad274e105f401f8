// Functions such as `last_insert_id()` read what an earlier statement has left in its session. One connection of Kysely has a
// session in each source, so they are right only in the source of that statement.
import { mapSql } from '../../platform/base/index.ts'
import { warn } from '../../platform/telemetry/index.ts'
import { ast, dalError, type Flavor } from '../core/index.ts'
import type { RawResult } from '../engines/raw-result.ts'
import type { Cluster } from '../runtime/cluster.ts'
import type { Connection } from '../runtime/connection.ts'
import { COMPILED, type Query } from '../runtime/query.ts'
import type { Planned } from './query-planner.ts'

/** With an argument, `last_insert_id` sets the value instead of reading it. */
const READS_ID = /\blast_insert_(?:row)?id\s*\(\s*\)|@@(?:\w+\.)?(?:last_insert_id|identity)\b/i
/** The results of statements do not show which of them has set these values. */
const READS_OTHER = /\b(?:lastval|found_rows|row_count)\s*\(\s*\)/i
/** Spares most statements the lexer. */
const MAY_READ = /last_insert_|identity|lastval|found_rows|row_count/i

/** Remembers where a connection's last id was generated, and checks the statements that read session state. */
export class SessionValues {
  readonly #cluster: Cluster
  readonly #idSources = new WeakMap<Connection, number>()
  readonly #warned = new Set<string>()

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** Called after a statement in one source. An insert without a counter leaves the id as it is, as in one database. */
  noteResult(connection: Connection, source: number, { analysis }: Planned, result: RawResult): void {
    // A result with rows has no `insertId`. Only an unsharded table can have a counter.
    const { root, target } = analysis
    const mayHideId = ast.is(root, 'InsertQueryNode') && root.returning && target === undefined
    if (result.insertId !== undefined || mayHideId) this.#idSources.set(connection, source)
  }

  /** Called before a statement runs in a source. With the hint `source`, the application asks for that session's values. */
  check(connection: Connection, source: number, query: Query): void {
    const idSource = this.#idSources.get(connection) ?? source
    const hasUsedOther = connection.transaction?.sources.some((each) => each !== source)
    if (idSource === source && !hasUsedOther) return
    if (!MAY_READ.test(query.sql) || query[COMPILED]?.hint?.source !== undefined) return

    const { engine, sources } = this.#cluster
    const { name } = sources[source]!
    const code = mapSql(query.sql, engine.name as Flavor, (span, kind) => {
      if (kind === 'code') return span
      return kind === 'string' || kind === 'identifier' ? '?' : ' '
    })

    const [id] = READS_ID.exec(code) ?? []
    if (id !== undefined && idSource !== source)
      throw dalError(
        'DAL_UNSUPPORTED',
        `${id} would be read in ${name}, but the previous insert ran in ${sources[idSource]!.name}; pass the insertId of its result as a value`,
      )

    const [other] = READS_OTHER.exec(code) ?? []
    if (other === undefined || this.#warned.has(other)) return
    this.#warned.add(other)
    warn(
      `${other} is read in ${name}, and does not describe the earlier statements that ran in other sources; use the results of those statements`,
      { type: 'FenbuSessionValue' },
    )
  }
}
