// Functions such as `last_insert_id()` read what an earlier statement has left in its session. One connection of Kysely has a
// session in each source, so they are right only in the source of that statement.
import { mapSql } from '../../platform/base/index.ts'
import { warn } from '../../platform/telemetry/index.ts'
import { dalError, type Flavor, namesOf, rulesOf } from '../core/index.ts'
import type { RawResult } from '../engines/raw-result.ts'
import type { Cluster } from '../runtime/cluster.ts'
import type { Connection } from '../runtime/connection.ts'
import { COMPILED, type Query } from '../runtime/query.ts'
import type { Planned } from './query-planner.ts'

const READS_ID = /\blast_insert_id\s*\(\s*\)|@@(?:\w+\.)?(?:last_insert_id|identity)\b/i
/** The results of statements do not show which of them has set these values. */
const READS_OTHER = /\b(?:lastval|last_insert_rowid|found_rows|row_count)\s*\(\s*\)/i
/** Spares most statements the lexer. */
const MAY_READ = /last_insert_|identity|lastval|found_rows|row_count/i

/** Statements that are remembered for each connection, so that a long import needs no more memory. */
const REMEMBERED_MAX = 1_000

/** A statement that may have set the id of its session. The server also reports an id that was given, or whose row was updated. */
interface IdStatement {
  readonly source: number
  /** Its `insertId`, or with `returning` the integers of its first row. */
  readonly ids: readonly string[]
  /** True with `returning`, whose columns may lack the id. */
  readonly mayLackId: boolean
}

/** Remembers where a connection may have generated ids, and checks the statements that read session state. */
export class SessionValues {
  readonly #cluster: Cluster
  /** Oldest first. An upsert that reports an earlier row again does not count as later. */
  readonly #statements = new WeakMap<Connection, Map<string, IdStatement>>()
  readonly #warned = new Set<string>()

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** Called after a statement in one source. */
  noteResult(
    connection: Connection,
    source: number,
    { analysis }: Planned,
    { insertId, rows, columns }: RawResult,
  ): void {
    if (!rulesOf(this.#cluster.engine.name).hasMysqlFunctions) return

    // Only an unsharded table can have a counter.
    const returned = analysis.root.kind === 'InsertQueryNode' && !analysis.target ? rows[0] : undefined
    if (insertId === undefined && !returned) return

    const ids = (returned?.filter((_, at) => columns[at]!.type === 'integer') ?? [insertId]).map(String)
    const statements = this.#statements.get(connection) ?? new Map<string, IdStatement>()
    const key = `${source} ${namesOf(analysis)} ${ids}`
    if (returned || analysis.root.kind !== 'InsertQueryNode') statements.delete(key)
    statements.set(key, { source, ids, mayLackId: returned !== undefined })

    if (statements.size > REMEMBERED_MAX) statements.delete(statements.keys().next().value!)
    this.#statements.set(connection, statements)
  }

  /** False for nearly all statements. With the hint `source`, the application asks for the values of that session. */
  needsCheck(connection: Connection, query: Query): boolean {
    const hasHistory = connection.transaction !== undefined || this.#statements.has(connection)
    return hasHistory && MAY_READ.test(query.sql) && query[COMPILED]?.hint?.source === undefined
  }

  /** Called before such a statement runs in `targets`. */
  async check(connection: Connection, targets: readonly number[], query: Query): Promise<void> {
    const { engine } = this.#cluster
    const code = mapSql(query.sql, engine.name as Flavor, (span, kind) => {
      if (kind === 'code') return span
      return kind === 'string' || kind === 'identifier' ? '?' : ' '
    })

    const [id] = READS_ID.exec(code) ?? []
    if (id !== undefined) await this.#checkId(connection, targets, id)

    const [other] = READS_OTHER.exec(code) ?? []
    const hasUsedOther = connection.transaction?.sources.some((source) => source !== targets[0])
    if (other !== undefined && hasUsedOther) this.#warnOnce(other, targets[0]!)
  }

  /** Finds the last statement whose id its session really has. It asks no session while all of them have run in the target. */
  async #checkId(connection: Connection, targets: readonly number[], call: string): Promise<void> {
    const isOther = ({ source }: IdStatement): boolean => targets.some((target) => target !== source)
    const statements = [...(this.#statements.get(connection)?.values() ?? [])]
    const sessionIds: string[] = []

    while (statements.some(isOther)) {
      const last = statements.pop()!
      const { source, ids, mayLackId } = last
      sessionIds[source] ??= String(
        await connection.use(source, {}, (session) => session.scalar('select last_insert_id()')),
      )

      const hasSetId = ids.includes(sessionIds[source])
      if (!hasSetId && mayLackId) return this.#warnOnce(call, targets[0]!)
      if (!hasSetId) continue
      if (!isOther(last)) return

      const { name } = this.#cluster.sources[source]!
      throw dalError(
        'DAL_UNSUPPORTED',
        `${call} was set in ${name}, but this statement needs another source; pass the insertId of that result as a value, or select it with route({ source: '${name}' })`,
      )
    }
  }

  #warnOnce(call: string, source: number): void {
    if (this.#warned.has(call)) return
    this.#warned.add(call)
    warn(
      `${call} is read in ${this.#cluster.sources[source]!.name}, and does not describe the earlier statements that ran in other sources; use the results of those statements`,
      { type: 'FenbuSessionValue' },
    )
  }
}
