// Functions such as `last_insert_id()` read what an earlier statement has left in its session. One connection of Kysely has a
// session in each source, so they are right only in the source of that statement.
import type { InsertQueryNode } from 'kysely'
import { mapSql } from '../../platform/base/index.ts'
import { warn } from '../../platform/telemetry/index.ts'
import { ast, codeOf, dalError, entriesOf, type Flavor, isDefault, type Node } from '../core/index.ts'
import type { RawResult } from '../engines/raw-result.ts'
import type { Cluster } from '../runtime/cluster.ts'
import type { Connection } from '../runtime/connection.ts'
import { COMPILED, type Query } from '../runtime/query.ts'
import type { Planned } from './query-planner.ts'

const READS_ID = /\blast_insert_id\s*\(\s*\)|@@(?:\w+\.)?(?:last_insert_id|identity)\b/i
const SETS_ID = /\blast_insert_id\s*\(\s*[^\s)]/i
/** The results of statements do not show which of them has set these values. */
const READS_OTHER = /\b(?:lastval|last_insert_rowid|found_rows|row_count)\s*\(\s*\)/i
/** Spares most statements the lexer. */
const MAY_READ = /last_insert_|identity|lastval|found_rows|row_count/i

/** A statement that may have set the id of its session. */
interface IdStatement {
  readonly source: number
  /** For an insert of the query builder, which sets the id only if its table has a counter that is not among `given`. */
  readonly insert: { readonly table: string; readonly given: readonly string[] } | undefined
}

/** Remembers where a connection may have generated ids, and checks the statements that read session state. */
export class SessionValues {
  readonly #cluster: Cluster
  /** Oldest first. Equal statements have one entry, so a long import does not make it grow. */
  readonly #statements = new WeakMap<Connection, Map<string, IdStatement>>()
  readonly #warned = new Set<string>()

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** Called after a statement in one source. */
  noteResult(connection: Connection, source: number, { analysis, query }: Planned, result: RawResult): void {
    // The server also reports an id that the insert has given, and none with `returning`. A sharded table has no counter.
    const { root, target } = analysis
    const isInsert = ast.is(root, 'InsertQueryNode')
    if (result.insertId === undefined && !(isInsert && result.rows.length > 0 && target === undefined)) return

    const insert =
      isInsert && !SETS_ID.test(query.sql)
        ? { table: ast.tableName(root.into!), given: givenColumnsOf(root) }
        : undefined
    const key = JSON.stringify([source, insert])
    const statements = this.#statements.get(connection) ?? new Map()
    statements.delete(key)
    this.#statements.set(connection, statements.set(key, { source, insert }))
  }

  /** False for nearly all statements. With the hint `source`, the application asks for the values of that session. */
  needsCheck(connection: Connection, query: Query): boolean {
    const hasHistory = connection.transaction !== undefined || this.#statements.has(connection)
    return hasHistory && MAY_READ.test(query.sql) && query[COMPILED]?.hint?.source === undefined
  }

  /** Called before such a statement runs in `targets`. */
  async check(connection: Connection, targets: readonly number[], query: Query): Promise<void> {
    const { engine, sources } = this.#cluster
    const code = mapSql(query.sql, engine.name as Flavor, (span, kind) => {
      if (kind === 'code') return span
      return kind === 'string' || kind === 'identifier' ? '?' : ' '
    })

    const [id] = READS_ID.exec(code) ?? []
    const origin = id === undefined ? undefined : await this.#otherSourceOfId(connection, targets)
    if (origin !== undefined) {
      const { name } = sources[origin]!
      throw dalError(
        'DAL_UNSUPPORTED',
        `${id} was set in ${name}, but this statement needs another source; pass the insertId of that result as a value, or select it with route({ source: '${name}' })`,
      )
    }

    const [other] = READS_OTHER.exec(code) ?? []
    const hasUsedOther = connection.transaction?.sources.some((source) => source !== targets[0])
    if (other === undefined || !hasUsedOther || this.#warned.has(other)) return
    this.#warned.add(other)
    warn(
      `${other} is read in ${sources[targets[0]!]!.name}, and does not describe the earlier statements that ran in other sources; use the results of those statements`,
      { type: 'FenbuSessionValue' },
    )
  }

  /** The source of the last id, unless it is the only target. It reads the catalog only if the answer depends on that. */
  async #otherSourceOfId(connection: Connection, targets: readonly number[]): Promise<number | undefined> {
    const isOther = ({ source }: IdStatement): boolean => targets.some((target) => target !== source)
    const statements = [...(this.#statements.get(connection)?.values() ?? [])]

    while (statements.some(isOther)) {
      const last = statements.pop()!
      if (await this.#hasSetId(last)) return isOther(last) ? last.source : undefined
    }
    return undefined
  }

  async #hasSetId({ source, insert }: IdStatement): Promise<boolean> {
    if (!insert) return true
    const { sharding } = this.#cluster.engine
    const columns = await this.#cluster.inspect(source, (session) =>
      sharding!.columnsOf(session, insert.table),
    )

    // The catalog does not show a temporary table.
    if (columns.length === 0) return true
    return columns.some(({ name, countsFor }) => countsFor && !insert.given.includes(name.toLowerCase()))
  }
}

/** The columns to which every row gives a value, in lower case. MySQL's counter also replaces NULL and 0. */
function givenColumnsOf(node: InsertQueryNode): string[] {
  const isGiven = (entry: Node): boolean => {
    if (ast.is(entry, 'ValueNode')) return ![null, 0, 0n, '0'].includes(entry.value as null)
    return ast.is(entry, 'RawNode') ? !/^\s*(?:null|default|0)\s*$/i.test(codeOf(entry)) : !isDefault(entry)
  }
  return (node.columns ?? []).flatMap(({ column: { name } }) =>
    entriesOf(node, name).every(isGiven) ? name.toLowerCase() : [],
  )
}
