// While a schema change has reached only some shards, their results have different columns.
import { isFenbuError, shownError } from '../../base/index.ts'
import { isUnionMismatch } from '../../engines/index.ts'
import { statementOf } from '../compile/template.ts'
import { actualName, dalError, type Layout, type MergePlan, type RawRow, type Shard } from '../core/index.ts'
import type { RawResult, ResultColumn } from '../engines/raw-result.ts'
import type { Cluster } from '../runtime/cluster.ts'

export function schemaChanging(tables: string, problem: string, cause?: unknown): Error {
  const message = `the shards of ${tables} ${problem}; retry when the schema change has finished, or run an interrupted one again`
  return dalError('DAL_SCHEMA_CHANGING', message, cause === undefined ? {} : { cause })
}

/**
 * The columns that the results of several shards share, and for each result the function that picks them from its rows. If
 * columns were added or dropped in some shards, the narrowest result is that of one database before or after the change.
 */
export function sharedColumns(
  results: readonly RawResult[],
  tables: string,
): { columns: RawResult['columns']; pick: readonly ((rows: readonly RawRow[]) => readonly RawRow[])[] } {
  const narrowest = results.reduce((a, b) => (b.columns.length < a.columns.length ? b : a))
  const enums = results.flatMap((result) => result.columns.filter(({ type }) => type === 'enum'))
  const columns = narrowest.columns.map(
    (column) => enums.find((each) => isSameColumn(each, column)) ?? column,
  )
  const pick = results.map(({ columns: own }) => {
    const isSame = own.length === columns.length && own.every((each, at) => isSameColumn(each, columns[at]!))
    if (isSame) return (rows: readonly RawRow[]) => rows
    // Of several columns with one name, a row gets the last.
    const last = (list: RawResult['columns'], name: string) =>
      list.findLastIndex((each) => each.name === name)
    const count = (list: RawResult['columns'], name: string) =>
      list.filter((each) => each.name === name).length
    const indexes = columns.map(({ name }) => {
      const at = last(own, name)
      if (count(own, name) === count(columns, name) && isSameColumn(own[at]!, columns[last(columns, name)]!))
        return at
      throw schemaChanging(tables, `disagree on the name or type of the column ${name}`)
    })
    return (rows: readonly RawRow[]) => rows.map((row) => indexes.map((at) => row[at] ?? null))
  })
  return { columns, pick }
}

/** The results with the columns that they share. */
export function aligned(results: readonly RawResult[], tables: string): RawResult[] {
  const { columns, pick } = sharedColumns(results, tables)
  return results.map((result, at) => ({ ...result, columns, rows: pick[at]!(result.rows) }))
}

function isSameColumn(a: ResultColumn, b: ResultColumn): boolean {
  // On MariaDB and MySQL, an enum can become text in a UNION, which only a source with several of the shards runs.
  const typeOf = ({ type }: ResultColumn): string => (type === 'enum' ? 'text' : type)
  if (a.name !== b.name || typeOf(a) !== typeOf(b)) return false
  // A type of PostgreSQL that the application has defined has another id in each database, and so its own parser.
  return a.decode === b.decode || (a.type === 'other' && String(a.decode) === String(b.decode))
}

/** Gives its code to the error of a database whose actual tables do not fit into one UNION ALL. */
export function unionError(error: unknown, tables: string): unknown {
  const isMismatch = !isFenbuError(error) && isUnionMismatch(error)
  return isMismatch ? schemaChanging(tables, `have different columns (${shownError(error)})`, error) : error
}

/**
 * MySQL: the numbers of an enum can be compared only if all actual tables list its values in one order. Call it after the
 * statement: a change that the statement saw in part shows as a type other than the planned one.
 */
export async function checkEnums(
  { sources }: Cluster,
  layout: Layout,
  enums: MergePlan['enums'],
  source: number,
): Promise<void> {
  for (const { table, column } of enums) {
    const shards = layout.shardsOf(layout.tables.get(table)!).filter((shard) => shard.source === source)
    const sql = `select column_type from information_schema.columns
  where table_schema = database() and column_name = ? and table_name in (${shards.map(() => '?')})`
    const statement = statementOf(sql, column.name, ...shards.map((shard) => actualName(table, shard)))
    const { rows } = await sources[source]!.check((session) => session.query(statement))
    if (rows.some(([type]) => String(Buffer.from(type as string)) !== column.type))
      throw schemaChanging(table, `disagree on the values of the enum ${column.name}`)
  }
}

/**
 * UNION ALL matches columns by position, so `select *` needs actual tables with the same columns in the same order. A change
 * begins with the first actual table of a source, which also names the columns of the result. So a result with the names that
 * all had earlier proves that they still agree.
 */
export class StarColumns {
  readonly #cluster: Cluster
  readonly #layout: Layout
  readonly #names = new Map<string, readonly string[]>()

  constructor(cluster: Cluster, layout: Layout) {
    this.#cluster = cluster
    this.#layout = layout
  }

  clear(): void {
    this.#names.clear()
  }

  /** Call it before the statement is sent to a source, and the function that it returns with the result. */
  async expect(
    tables: readonly string[],
    shards: readonly Shard[],
    source: number,
  ): Promise<(result: RawResult) => Promise<void>> {
    const isUnion = shards.filter((shard) => shard.source === source).length > 1
    const expected = new Map<string, readonly string[]>()
    for (const table of isUnion ? tables : [])
      expected.set(table, this.#names.get(`${source} ${table}`) ?? (await this.#read(table, source)))
    return async ({ columns }) => {
      const found = columns.map(({ name }) => name)
      for (const [table, names] of expected) {
        if (found.some((_, start) => names.every((name, at) => found[start + at] === name))) continue
        if ((await this.#read(table, source)).join('\0') !== names.join('\0'))
          throw schemaChanging(table, 'changed their columns during the statement')
        // The others are invisible columns of MySQL.
        this.#names.set(
          `${source} ${table}`,
          names.filter((name) => found.includes(name)),
        )
      }
    }
  }

  async #read(table: string, source: number): Promise<readonly string[]> {
    const { engine } = this.#cluster
    this.#names.delete(`${source} ${table}`)
    const lists: string[][] = []
    for (const shard of this.#layout.shardsOf(this.#layout.tables.get(table)!)) {
      if (shard.source !== source) continue
      const columns = await this.#cluster.inspect(source, (session) =>
        engine.sharding!.columnsOf(session, actualName(table, shard)),
      )
      // The statement itself reports a table that it needs and that is missing.
      if (columns.length > 0) lists.push(columns.map(({ name }) => name))
    }
    const [names = []] = lists
    const other = lists.find((list) => list.join('\0') !== names.join('\0'))
    if (other) throw schemaChanging(table, `have the columns (${names.join(', ')}) and (${other.join(', ')})`)
    this.#names.set(`${source} ${table}`, names)
    return names
  }
}
