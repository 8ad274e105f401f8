// While a schema change has reached only some shards, their results have different columns.
import { isFenbuError, shownError } from '../../../platform/base/index.ts'
import { isUnionMismatch } from '../../../sql/connection/index.ts'
import { statementOf } from '../../compile/template.ts'
import {
  actualName,
  dalError,
  type Layout,
  type MergePlan,
  type RawRow,
  type Shard,
} from '../../core/index.ts'
import type { RawResult, ResultColumn } from '../../engines/raw-result.ts'
import type { Cluster } from '../../runtime/cluster.ts'

export function schemaChanging(tables: string, problem: string, cause?: unknown): Error {
  const message = `the shards of ${tables} ${problem}; retry when the schema change has finished, or run an interrupted one again`
  return dalError('DAL_SCHEMA_CHANGING', message, cause === undefined ? {} : { cause })
}

/** Turns the rows of one result into rows with the shared columns. */
type PickColumns = (rows: readonly RawRow[]) => readonly RawRow[]

/**
 * The columns that the results of several shards share, and for each result the function that picks them from its rows. If
 * columns were added or dropped in some shards, the narrowest result is that of one database before or after the change.
 */
export function sharedColumns(
  results: readonly RawResult[],
  tables: string,
): { columns: RawResult['columns']; pick: readonly PickColumns[] } {
  const narrowest = results.reduce((a, b) => (b.columns.length < a.columns.length ? b : a))

  // If any source reports a column as an enum, the merge must not sort it as text: see `isSameColumn`.
  const enums = results.flatMap((result) => result.columns.filter(({ type }) => type === 'enum'))
  const columns = narrowest.columns.map(
    (column) => enums.find((each) => isSameColumn(each, column)) ?? column,
  )

  return { columns, pick: results.map((result) => pickerOf(result.columns, columns, tables)) }
}

function pickerOf(
  own: readonly ResultColumn[],
  shared: readonly ResultColumn[],
  tables: string,
): PickColumns {
  const isSame = own.length === shared.length && own.every((each, at) => isSameColumn(each, shared[at]!))
  if (isSame) return (rows) => rows

  const indexes = shared.map(({ name }) => {
    const ownNamed = own.filter((column) => column.name === name)
    const sharedNamed = shared.filter((column) => column.name === name)

    // Of several columns with one name, a row gets the last.
    const found = ownNamed.at(-1)
    const wanted = sharedNamed.at(-1)
    if (!found || !wanted || ownNamed.length !== sharedNamed.length || !isSameColumn(found, wanted))
      throw schemaChanging(tables, `disagree on the name or type of the column ${name}`)
    return own.lastIndexOf(found)
  })
  return (rows) => rows.map((row) => indexes.map((at) => row[at] ?? null))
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
  /** The column names that all actual tables of a source had, by `source table`. */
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
        const hasAllInOrder = found.some((_, start) => names.every((name, at) => found[start + at] === name))
        if (hasAllInOrder) continue

        if (!areSameNames(await this.#read(table, source), names))
          throw schemaChanging(table, 'changed their columns during the statement')

        // Nothing has changed, so the missing ones are invisible columns of MySQL, which `*` does not select.
        const visible = names.filter((name) => found.includes(name))
        this.#names.set(`${source} ${table}`, visible)
      }
    }
  }

  /** Reads the names from the catalog. Fails if the actual tables of the source disagree. */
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
    const other = lists.find((list) => !areSameNames(list, names))
    if (other) throw schemaChanging(table, `have the columns (${names.join(', ')}) and (${other.join(', ')})`)
    this.#names.set(`${source} ${table}`, names)
    return names
  }
}

function areSameNames(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((name, at) => name === b[at])
}
