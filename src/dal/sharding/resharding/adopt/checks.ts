// Applies the rules of `createTable` to the catalog of an existing database, and checks that each row has a shard. It changes
// nothing, and reports every problem, so that one run gives the whole list.
import { isFenbuError, shown } from '../../../../platform/base/index.ts'
import { statementOf } from '../../../compile/template.ts'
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
} from '../../../core/index.ts'
import { quoted, type Session } from '../../../engines/session.ts'
import { Findings } from '../../layout/findings.ts'
import { tableExists } from '../../layout/own-tables.ts'
import { isDriverError } from '../command.ts'
import type { Definition, ForeignKey } from '../move/engine.ts'
import { PLAIN_ENGINES } from '../move/plain-engines.ts'
import { historyQueryOf, tablesOf } from '../move/plain-sources.ts'
import { checkPrograms, logicalTableOf } from '../move/program-checks.ts'
import type { MoveSources } from '../move/sources.ts'
import {
  type CatalogTable,
  defaultWarnings,
  indexWarnings,
  isCounter,
  readCatalogTable,
} from '../move/warnings.ts'
import type { AdoptEngine } from './engine.ts'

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
  readonly problems: Findings = new Findings()
  readonly warnings: Findings = new Findings()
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
    const { sources, layout } = this.#database

    // Programs and foreign keys come first, because they depend on what the SQL for a table drops.
    for (const { message, sql, isCertain } of await checkPrograms(this.#session, layout, 'adopt')) {
      const findings = isCertain ? this.problems : this.warnings
      findings.add(message, sql)
    }
    await this.#checkDeleteTriggers(tables)
    const foreignKeys = await sources.engine.foreignKeys(this.#session)
    for (const key of foreignKeys) this.#checkForeignKey(key)

    for (const table of tables) await this.#checkTable(table, foreignKeys)
    await this.#checkForOrm(await tablesOf(PLAIN_ENGINES[sources.flavor], this.#session))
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

  #checkForeignKey(key: ForeignKey): void {
    const child = logicalTableOf(this.#database.layout, key.table)
    const parent = logicalTableOf(this.#database.layout, key.parent)
    const { columns, targets, dropSql } = key
    const crossing = foreignKeyError(child, parent, { columns, targets })
    if (crossing) {
      this.#note(crossing, dropSql)
      return
    }

    // Only an action can be wrong, so the key is declared again without it.
    const listOf = (names: readonly string[]): string => names.map((name) => this.#quote(name)).join(', ')
    const onDelete = key.onDelete.startsWith('set') ? 'restrict' : key.onDelete
    this.#note(
      foreignKeyError(child, parent, key),
      `${dropSql}, add foreign key (${listOf(columns)}) references ${this.#quote(key.parent)} (${listOf(targets)}) on update restrict on delete ${onDelete}`,
    )
  }

  async #checkTable(table: Table, foreignKeys: readonly ForeignKey[]): Promise<void> {
    const { sources, engine } = this.#database
    const { name } = table
    const found = await readCatalogTable(sources, this.#session, { table, actual: name, foreignKeys })
    if (found.columns.length === 0)
      return this.#note(
        `${this.#session.label} has no table ${name}; write the name as the database has it, or leave it out of tables until the database is adopted`,
      )
    if (table.type === 'unsharded') return

    // A counter in a sharded table is a problem, and needs no warning as well.
    const columns = found.columns.filter((column) => table.type !== 'sharded' || !isCounter(column))
    for (const warning of [...defaultWarnings({ ...found, columns }), ...indexWarnings(found)])
      this.warnings.add(warning)

    // An adoption reads the rows of a sharded table itself. Only a later rebalance reads those of a broadcast table.
    const unreadable = table.type === 'sharded' ? this.problems : this.warnings
    const isReadable = await unreadable.collect(async () => sources.engine.checkRead?.(this.#session, name))
    if (table.type === 'sharded') await this.#checkSharded(table, found, isReadable)

    const definition = await sources.engine.definitionOf(this.#session, name)
    for (const { description, createSql } of definition.prerequisites ?? [])
      this.warnings.add(
        `a rebalance does not copy ${description}; if a table still needs it then, first create it in each new source`,
        createSql,
      )
    if (isReadable) await this.#checkRows(table, definition)
    if (definition.obstacle)
      this.#note(
        `${name} ${definition.obstacle}, which a rebalance does not reproduce; replace it by a plain table, and give that the foreign keys, triggers, policies and grants, and any indexes of single partitions`,
        await engine.unpartitionSql?.(this.#session, name),
      )
  }

  async #checkSharded(table: ShardedTable, found: CatalogTable, isReadable: boolean): Promise<void> {
    const { sources, engine } = this.#database
    const session = this.#session
    for (const { description, dropSql } of await sources.engine.dependentsOf(session, table.name))
      this.#note(`${viewError(table, description).message}, and drop it`, dropSql)

    await this.#checkColumns(table, found, isReadable)
    for (const { name, isUnique, columns } of found.indexes) {
      const error = isUnique && uniqueError(table, columns)
      if (error) this.#note(error, await engine.addKeySql(session, table, name))
    }
    await this.#checkNames(table)
  }

  /** A rebalance refuses these only if the rows move, which depends on the sources that are added later. */
  async #checkRows({ type, name }: Table, { refusedRows }: Definition): Promise<void> {
    const session = this.#session
    const { engine } = this.#database.sources
    if (type === 'sharded') await this.warnings.collect(async () => engine.checkDelete?.(session, name))

    for (const { condition, reason } of refusedRows) {
      const rows = `from ${this.#quote(name)} where ${condition}`
      // A check whose function raises an error refuses the row too.
      const isRefused = await session
        .atomically(() => session.scalar(`select 1 ${rows} limit 1`))
        .catch((error) => isDriverError(error) || Promise.reject(error))
      if (isRefused)
        this.warnings.add(
          `a rebalance cannot copy a row of ${name} that ${reason}; change the rows of "select * ${rows}"`,
        )
    }
  }

  async #checkColumns(table: ShardedTable, { columns }: CatalogTable, isReadable: boolean): Promise<void> {
    const session = this.#session
    for (const { name } of columns.filter(isCounter)) {
      const highest = isReadable
        ? await session.scalar(`select max(${this.#quote(name)}) from ${this.#quote(table.name)}`)
        : 'the highest one'
      this.#note(
        `${counterError(table, name).message}, starting above ${highest ?? 0}, and remove the counter`,
        await this.#database.engine.dropCounterSql(session, table.name, name),
      )
    }

    const key = columns.find(({ name }) => name === table.key)
    if (!key)
      return this.#note(
        `${table.name} has no column ${table.key}; correct its key, or add and fill the column`,
      )
    if (key.isGenerated) return this.#note(keyChangeError(table))
    try {
      const column = keyColumnIn(table, columns)
      if (isReadable) this.#keys.set(table, column)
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

  /** A rebalance refuses these, because its cleanup would fire them. */
  async #checkDeleteTriggers(tables: readonly Table[]): Promise<void> {
    for (const { table: owner, name, event, dropSql } of await this.#database.sources.engine.triggers(
      this.#session,
    )) {
      const table = tables.find((each) => each.name === owner)
      if (event !== 'delete' || table?.type !== 'sharded') continue
      const findings = isSplit(table) ? this.problems : this.warnings
      findings.add(
        `moving rows would fire the delete trigger ${name} on ${owner}; drop it before they move, and create it on each actual table afterwards`,
        dropSql,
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

  #note(problem: string | Error | undefined, sql?: string): void {
    this.problems.add(problem, sql)
  }

  #quote(name: string): string {
    return quoted(this.#database.sources.flavor, name)
  }
}
