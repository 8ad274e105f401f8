// Applies the rules of `createTable` to the catalog of an existing database, and checks that each row has a shard. It changes
// nothing, and reports every problem, so that one run gives the whole list.
import { isFenbuError, shown } from '../../../platform/base/index.ts'
import { statementOf } from '../../compile/template.ts'
import {
  actualName,
  type ColumnInfo,
  counterError,
  foreignKeyError,
  keyChangeError,
  keyColumnIn,
  type Layout,
  nameError,
  type ShardedTable,
  shardOfStored,
  type Table,
  uniqueError,
  viewError,
} from '../../core/index.ts'
import { quoted, type Session } from '../../engines/session.ts'
import { type ForeignKey, textRows } from '../move/engine.ts'
import { PLAIN_ENGINES } from '../move/plain-engines.ts'
import { historyQueryOf, tablesOf } from '../move/plain-sources.ts'
import type { MoveSources } from '../move/sources.ts'
import {
  type CatalogTable,
  defaultWarnings,
  indexWarnings,
  isCounter,
  readCatalogTable,
} from '../move/warnings.ts'
import { tableExists } from '../own-tables.ts'
import type { AdoptEngine } from './engine.ts'
import { programProblems } from './programs.ts'

/** The suffix of the one actual table that an existing table becomes. */
export const SUFFIX = '0'
/** Keys that are held in memory at a time. */
const BATCH_ROWS = 2_000

export interface Database {
  readonly sources: MoveSources
  readonly engine: AdoptEngine
  readonly layout: Layout
}

/** True if the layout has other actual tables for it than the one that it becomes, so that rows must move. */
export function isSplit(table: Table): boolean {
  return table.type === 'sharded' && table.algorithm.shards.some(({ suffix }) => suffix !== SUFFIX)
}

export class AdoptionChecks {
  readonly problems: Set<string> = new Set()
  readonly warnings: Set<string> = new Set()
  readonly #database: Database
  readonly #session: Session
  /** The columns by which the rows of the tables can be routed. */
  readonly #keys = new Map<ShardedTable, ColumnInfo>()

  constructor(database: Database, session: Session) {
    this.#database = database
    this.#session = session
  }

  /** `tables` are the configured tables that the layout has not recorded yet. */
  async checkCatalog(tables: readonly Table[]): Promise<void> {
    const { sources } = this.#database
    const foreignKeys = await sources.engine.foreignKeys(this.#session)
    for (const table of tables) await this.#checkTable(table, foreignKeys)

    for (const key of foreignKeys)
      this.#note(foreignKeyError(this.#tableNamed(key.table), this.#tableNamed(key.parent), key))

    const names = await tablesOf(PLAIN_ENGINES[sources.flavor], this.#session)
    await this.#checkForOrm(names)
    await this.#checkPrograms(names)
    await this.#checkDeleteTriggers(tables)
  }

  /** Reads each key once. It follows `checkCatalog`. */
  async checkKeys(onProgress: (done: number, total: number) => void): Promise<void> {
    let total = 0
    for (const { name } of this.#keys.keys())
      total += Number(await this.#session.scalar(`select count(*) from ${this.#quote(name)}`))

    let done = 0
    onProgress(done, total)
    for (const [table, key] of this.#keys)
      await this.#checkKeysOf(table, key, (rows) => {
        done += rows
        onProgress(done, total)
      })
  }

  async #checkTable(table: Table, foreignKeys: readonly ForeignKey[]): Promise<void> {
    const { sources } = this.#database
    const { name } = table
    const found = await readCatalogTable(sources, this.#session, { table, actual: name, foreignKeys })
    if (found.columns.length === 0)
      return this.#note(
        `${this.#session.label} has no table ${name}; write the name as the database has it, or leave it out of tables until the database is adopted`,
      )
    if (table.type === 'unsharded') return

    const { obstacle } = await sources.engine.definitionOf(this.#session, name)
    if (obstacle)
      return this.#note(
        `${name} ${obstacle}, which a rebalance does not reproduce; replace it by a plain table`,
      )

    // A counter in a sharded table is a problem, and needs no warning as well.
    const columns = found.columns.filter((column) => table.type !== 'sharded' || !isCounter(column))
    for (const warning of [...defaultWarnings({ ...found, columns }), ...indexWarnings(found)])
      this.warnings.add(warning)
    if (table.type !== 'sharded') return

    await this.#checkColumns(table, found)
    for (const { isUnique, columns } of found.indexes) if (isUnique) this.#note(uniqueError(table, columns))
    for (const dependent of await sources.engine.dependentsOf(this.#session, name))
      this.#note(`${viewError(table, dependent).message}, and drop it`)
    await this.#checkNames(table)
  }

  async #checkColumns(table: ShardedTable, { columns }: CatalogTable): Promise<void> {
    const session = this.#session
    for (const { name } of columns.filter(isCounter)) {
      const highest = await session.scalar(`select max(${this.#quote(name)}) from ${this.#quote(table.name)}`)
      const statement = await this.#database.engine.dropCounterSql(session, table.name, name)
      this.#note(
        `${counterError(table, name).message}, starting above ${highest ?? 0}, and remove the counter: ${statement}`,
      )
    }

    const key = columns.find(({ name }) => name === table.key)
    if (!key)
      return this.#note(
        `${table.name} has no column ${table.key}; correct its key, or add and fill the column`,
      )
    if (key.isGenerated) return this.#note(keyChangeError(table))
    try {
      this.#keys.set(table, keyColumnIn(table, columns))
    } catch (error) {
      if (!isFenbuError(error)) throw error
      this.#note(error)
    }
  }

  async #checkNames(table: ShardedTable): Promise<void> {
    const { engine } = this.#database
    const suffixes = new Set([SUFFIX, ...table.algorithm.shards.map(({ suffix }) => suffix)])
    for (const suffix of suffixes) {
      const actual = actualName(table.name, { source: 0, suffix })
      if (await tableExists(this.#session, actual))
        this.#note(`${actual} exists already, and ${table.name} needs that name; rename or drop it`)
    }

    for (const { from, to } of await engine.namesOf(this.#session, table.name, SUFFIX)) {
      this.#note(nameError(table, from))
      if (await engine.isTaken(this.#session, table.name, to))
        this.#note(`${to} exists already, and ${from} on ${table.name} needs that name; rename one of them`)
    }
  }

  /** The options of `shards()` without `client` look like those of `sharded()`, and an ORM would not find a renamed table. */
  async #checkForOrm(names: readonly string[]): Promise<void> {
    const { sources, layout } = this.#database
    for (const name of names.filter((each) => each.endsWith('migrations') && !layout.tables.has(each))) {
      const parts = await PLAIN_ENGINES[sources.flavor].partsOf(this.#session, name)
      if (historyQueryOf(name, parts))
        this.#note(
          `${name} holds the migrations of an ORM, which would not find the renamed tables; use shards(), which needs no adoption, or rename ${name} if only Kysely will use the database`,
        )
    }
  }

  async #checkPrograms(ownNames: readonly string[]): Promise<void> {
    const { sources, engine } = this.#database
    const { flavor } = sources
    const { otherTablesSql } = PLAIN_ENGINES[flavor]
    const others = otherTablesSql ? await textRows(this.#session, otherTablesSql) : []
    const names = [...ownNames, ...others.map(([, name = '']) => name.replaceAll('"', ''))]
    const tables = new Map(names.map((name) => [name.toLowerCase(), this.#tableNamed(name)]))
    const schema = String(await this.#session.scalar(engine.schemaSql))

    for (const [description = '', owner, code = ''] of await textRows(this.#session, engine.programsSql)) {
      const program = { description, table: owner ? this.#tableNamed(owner) : undefined, code }
      for (const problem of programProblems(program, { flavor, schema, tables })) this.#note(problem)
    }
  }

  /** A rebalance refuses these, because its cleanup would fire them. */
  async #checkDeleteTriggers(tables: readonly Table[]): Promise<void> {
    for (const { table: owner, name, event } of await this.#database.sources.engine.triggers(this.#session)) {
      const table = tables.find((each) => each.name === owner)
      if (event !== 'delete' || table?.type !== 'sharded') continue
      const findings = isSplit(table) ? this.problems : this.warnings
      findings.add(
        `moving rows would fire the delete trigger ${name} on ${owner}; drop it before they move, and create it on each actual table afterwards`,
      )
    }
  }

  async #checkKeysOf(table: ShardedTable, key: ColumnInfo, step: (rows: number) => void): Promise<void> {
    const { engine } = this.#database.sources
    const selected = engine.selectedKey(key)
    const sql = `select ${selected}, count(*) from ${this.#quote(table.name)} group by ${selected}`

    const unplaced = { rows: 0, example: '' }
    for await (const { rows } of this.#session.stream(statementOf(sql), BATCH_ROWS)) {
      for (const [value = null, count] of rows) {
        const stored = engine.keyOf(value)
        if (shardOfStored(table, stored, key)) continue
        unplaced.rows += Number(count)
        unplaced.example ||= shown(stored)
      }
      step(rows.reduce((sum, [, count]) => sum + Number(count), 0))
    }

    if (unplaced.rows > 0)
      this.#note(
        `${unplaced.rows} rows of ${table.name} have a ${table.key} that no shard holds, such as ${unplaced.example}; change or delete them, or extend the layout`,
      )
  }

  /** The logical table of a name in the catalog, which has a suffix if the table was recorded earlier. */
  #tableNamed(name: string): Table {
    const { layout } = this.#database
    const isNamed = (table: Table): boolean =>
      table.name === name || layout.shardsOf(table).some((shard) => actualName(table.name, shard) === name)
    return [...layout.tables.values()].find(isNamed) ?? { type: 'unsharded', name, source: 0 }
  }

  #note(problem: string | Error | undefined): void {
    if (problem) this.problems.add(typeof problem === 'string' ? problem : problem.message)
  }

  #quote(name: string): string {
    return quoted(this.#database.sources.flavor, name)
  }
}
