import { isFenbuError, shown } from '../../../platform/base/index.ts'
import { statementOf } from '../../compile/template.ts'
import {
  actualName,
  type ColumnInfo,
  keyColumnIn,
  type Layout,
  type RawRow,
  type RawValue,
  retiredPeriods,
  type Shard,
  shardOfStored,
  type Table,
} from '../../core/index.ts'
import type { Session } from '../../engines/session.ts'
import { stateOfStep } from '../ddl/ddl-journal.ts'
import type { Findings } from '../layout/findings.ts'
import { tableExists } from '../layout/own-tables.ts'
import { Checksum } from './checksum.ts'
import { filledShards } from './move/corrections.ts'
import { failed, isInEveryUnique, PROBE, runAll } from './move/engine.ts'
import { duplicateIn, type Model, NewTable } from './move/new-table.ts'
import { PLAIN_ENGINES } from './move/plain-engines.ts'
import type { MoveSources } from './move/sources.ts'
import {
  isCorrected,
  isSameShard,
  type OldLayout,
  once,
  type StepNames,
  shardsIn,
  without,
} from './move/steps.ts'

const BATCH_ROWS = 200
/** Below SQLite's limit of 32,766. */
const BATCH_VALUES_MAX = 30_000
/** Well below MySQL's default `max_allowed_packet`. */
const BATCH_BYTES_MAX = 1 << 20

type Step = (rows: number) => void

/** The rows that go from one old shard to one new one. */
interface Transfer {
  readonly from: Shard
  readonly to: Shard
  rows: number
}

/**
 * The part of a rebalance that concerns one logical table. Rows move only into actual tables that the old layout does not
 * have, so until the cleanup the old layout is intact and a copy can always be discarded.
 */
export class TableMove {
  readonly table: Table
  /** The table gets another type, key or source. */
  readonly isCorrected: boolean
  readonly old: readonly Shard[]
  /** The shards that only the new layout has. The survey removes those of retired periods. */
  added: readonly Shard[]
  /** The shards that only the old layout has. */
  readonly removed: readonly Shard[]
  /** The added shards that the rebalance creates. */
  readonly newTables: NewTable[] = []
  /** The added shards that the user has created. */
  readonly prepared: Shard[] = []
  readonly #sources: MoveSources
  readonly #steps: StepNames
  readonly #layout: Layout
  readonly #transfers: Transfer[] = []
  /** The old shards whose actual table exists. */
  #present: readonly Shard[] = []
  /** Empty if the table exists in no old shard. */
  #columns: readonly ColumnInfo[] = []
  #key: ColumnInfo | undefined

  constructor(sources: MoveSources, steps: StepNames, layout: Layout, table: Table, oldLayout: OldLayout) {
    const old = shardsIn(oldLayout, table.name)
    this.#sources = sources
    this.#steps = steps
    this.#layout = layout
    this.table = table
    this.isCorrected = isCorrected(oldLayout, table.name)
    this.old = old
    this.added = without(layout.shardsOf(table), old)
    this.removed = without(old, layout.shardsOf(table))
  }

  /** The number of rows that are copied. */
  get rows(): number {
    return this.#transfers.reduce((sum, { rows }) => sum + rows, 0)
  }

  /** True if the cleanup deletes rows from this old shard. */
  loses(shard: Shard): boolean {
    return this.#key !== undefined && this.#transfers.some(({ from }) => from === shard)
  }

  /** Counts the rows that must move, and fails if one has no place. A cleanup may have dropped tables already. */
  async survey(isCleaning: boolean): Promise<void> {
    const { table } = this
    if (table.type === 'unsharded' && !this.isCorrected) return

    await this.readColumns(isCleaning)
    if (this.#columns.length === 0) return

    if (table.type !== 'sharded') {
      if (this.isCorrected && !isCleaning) await this.#checkSameCopies()
      const from = this.#present[0]!
      const rows = Number(await this.#scalar(from, `select count(*) from ${this.#nameOf(from)}`))
      this.#transfers.push(...this.added.map((to) => ({ from, to, rows })))
      return
    }

    this.#key = keyColumnIn(table, this.#columns)
    for (const from of this.#present)
      await this.#eachMovedKey(from, async (moved) => {
        for (const { to, rows } of moved) this.#transferOf(from, to).rows += rows
      })
  }

  /** The part of `survey` that needs no rows. It asks for every old shard, because any of them may be missing while the others have rows. */
  async readColumns(isCleaning: boolean): Promise<void> {
    const found = new Map<Shard, readonly ColumnInfo[]>()
    for (const shard of this.old) {
      const columns = await this.#columnsOf(shard)
      if (columns.length > 0) found.set(shard, columns)
    }
    this.#present = [...found.keys()]
    this.#columns = [...found.values()][0] ?? []
    if (found.size === 0 || isCleaning || this.added.length === 0) return

    // A retired period stays retired, also if the new layout gives it another source.
    const retired = retiredPeriods(this.table, this.old, this.#present[0])
    this.added = this.added.filter((shard) => !retired.some(({ suffix }) => suffix === shard.suffix))

    // New shards get their rows from the old ones. Only a retired period, or a shard that the new layout omits, may be missing.
    const suffixes = new Set(this.#layout.shardsOf(this.table).map(({ suffix }) => suffix))
    for (const shard of this.table.type === 'sharded' ? this.old : this.old.slice(0, 1)) {
      const columns = found.get(shard)
      if (columns) this.#checkColumns(shard, columns)
      else if (suffixes.has(shard.suffix) && !retired.includes(shard)) {
        throw failed(
          `${this.#labelOf(shard)} does not exist, but other shards of ${this.table.name} do; restore it, or create it with the same columns`,
        )
      }
    }
  }

  /** Decides which tables to create, and checks that each can take its rows. `hasCopies`: an earlier run has written to that source. */
  async planTables(hasCopies: (source: number) => boolean, problems: Findings): Promise<void> {
    const { name } = this.table
    const models = new Map<Shard, Model>()
    for (const shard of this.#columns.length > 0 ? this.added : []) {
      const like = this.#present.find(({ suffix }) => suffix === shard.suffix) ?? this.#present.at(-1)!
      const model = models.get(like) ?? (await this.#modelOf(like))
      models.set(like, model)

      const columns = await this.#columnsOf(shard)
      const step = this.#steps.nameOf(name, 'create', shard)
      if (columns.length === 0 || (await this.#use(shard, (session) => stateOfStep(session, step)))) {
        // The column would get the suffix of the shard too.
        const isAmbiguous = like.suffix === '' && shard.suffix !== '' && model.columns.includes(name)
        const obstacle = isAmbiguous ? 'has a column with the name of its table' : model.definition.obstacle
        if (obstacle)
          problems.add(
            `${this.#labelOf(like)} ${obstacle}, which a rebalance does not reproduce; create ${this.#labelOf(shard)} like it, without rows`,
          )
        else this.newTables.push(new NewTable(this.#sources, this.#steps, model, shard))
        continue
      }

      // In an old source, the application can write to this table until the fence, and an abort would delete those rows.
      const isFilled = this.isCorrected ? await this.#isCopied(shard) : hasCopies(shard.source)
      if (!isFilled) await problems.collect(() => this.#checkEmpty(shard))
      await problems.collect(async () => this.#checkColumns(shard, columns))
      this.prepared.push(shard)
    }

    const [model] = models.values()
    for (const from of this.#origins())
      for (const { condition, reason, mayMoveInSource = false } of model!.definition.refusedRows)
        if (await this.#movesAny(from, condition, mayMoveInSource))
          problems.add(
            `a row of ${this.#labelOf(from)} cannot be copied exactly, because it ${reason}; change the rows of "select * from ${this.#nameOf(from)} where ${condition}"`,
          )
  }

  /**
   * Tries to create one new table of the source, in a transaction that the caller rolls back. `withRows` also tries those in
   * which rows of several old shards may violate a unique index, and fills them. Returns the tables that it has tried.
   */
  async tryTables(source: number, session: Session, withRows: boolean): Promise<NewTable[]> {
    const tried = []
    for (const [at, table] of this.newTables.filter(({ shard }) => shard.source === source).entries()) {
      const transfers = this.#transfers.filter(({ to }) => to === table.shard)
      const isFilled = withRows && transfers.length > 1 && !table.hasInEveryUnique(this.#key!.name)
      if ((at > 0 && !isFilled) || (await tableExists(session, actualName(this.table.name, table.shard))))
        continue

      await table.tryCreate(session, async (name) => {
        for (const transfer of isFilled ? transfers : [])
          await this.#transfer(session, transfer, name, () => {})
      })
      tried.push(table)
    }
    return tried
  }

  /** In a plain layout, tries the rows of several old shards that may violate a unique index. The caller rolls back. */
  async tryRows(source: number, session: Session): Promise<void> {
    const transfers = this.#transfers.filter(({ to }) => to.source === source)
    if (transfers.length < 2) return
    const { engine } = this.#sources
    if (isInEveryUnique(await engine.indexesOf(session, this.table.name), this.#key!.name)) return

    // A copy of the table has no foreign keys, whose parents would be missing.
    const hasProbe = engine.alwaysChecksForeignKeys
    if (hasProbe)
      await runAll(session, [`create table ${PROBE} (like ${this.#nameOf(transfers[0]!.to)} including all)`])
    for (const transfer of transfers)
      await this.#transfer(session, transfer, hasProbe ? PROBE : this.table.name, () => {})
    if (hasProbe) await runAll(session, [`drop table ${PROBE}`])
  }

  /** Each transfer is one transaction in its target, which also records that it is done. */
  async copy(step: Step): Promise<void> {
    for (const transfer of this.#transfers)
      await this.#sources.write(transfer.to.source, (session) => this.#copyOnce(session, transfer, step))
  }

  /** Like `copy` for one source, within the transaction of its session. */
  async copyInto(source: number, session: Session, step: Step): Promise<void> {
    for (const transfer of this.#transfers)
      if (transfer.to.source === source) await this.#copyOnce(session, transfer, step)
  }

  /** Lets the counters of the tables that the user has created continue above those of the old shards. */
  async raiseCounters(): Promise<void> {
    const engine = PLAIN_ENGINES[this.#sources.flavor]
    for (const to of this.prepared)
      for (const from of this.old)
        await this.#sources.write(to.source, (target) =>
          this.#use(from, (origin) => engine.raiseCounters(origin, target, this.table.name)),
        )
  }

  /** Compares the count and checksum of each new shard with those of the rows that belong there. */
  async verify(step: Step): Promise<void> {
    if (this.#columns.length === 0 || this.added.length === 0) return
    const expected = new Map(this.added.map((shard) => [shard, new Checksum()]))
    for (const from of this.table.type === 'sharded' ? this.#present : this.#present.slice(0, 1))
      await this.#scan(from, this.#selectAll(from), async (chunk) => {
        for (const row of chunk) for (const to of this.#destinations(from, row)) expected.get(to)!.add(row)
      })

    for (const [shard, checksum] of expected) {
      this.#checkColumns(shard, await this.#columnsOf(shard))
      const actual = new Checksum()
      await this.#scan(shard, this.#selectAll(shard), async (chunk) => {
        for (const row of chunk) actual.add(row)
        step(chunk.length)
      })
      if (String(actual) !== String(checksum))
        throw failed(
          `${this.#labelOf(shard)} has ${actual}, but should have ${checksum}; run the command again`,
        )
    }
  }

  /** Deletes the moved rows from the old shards. `referrers` refer to this table and are not cleaned yet. */
  async clean(referrers: readonly TableMove[], step: Step): Promise<void> {
    const column = this.#key
    if (!column) return

    // A resumed cleanup also finds the rows of a table that was missing during the copy.
    for (const { from, to } of this.#transfers)
      if (this.removed.includes(from) && !(await this.#isCopied(to, [from]))) throw this.#notCopied(from)

    for (const from of this.#origins()) {
      let left = this.#transfers.reduce((sum, each) => sum + (each.from === from ? each.rows : 0), 0)
      const others = referrers.flatMap((other) =>
        other.#key ? [{ table: actualName(other.table.name, from), key: other.#key }] : [],
      )

      await this.#eachMovedKey(from, async (moved) => {
        const table = actualName(this.table.name, from)
        const keys = moved.map(({ key }) => key)
        await this.#sources.write(from.source, (session) =>
          this.#sources.engine.deleteKeys(session, { table, column, keys, referrers: others }),
        )
        const count = moved.reduce((sum, { rows }) => sum + rows, 0)
        left -= count
        step(count)
      })

      // These were deleted together with the rows to which they refer.
      if (left > 0) step(left)
    }
  }

  /**
   * Fails unless each table that the cleanup will drop in this source is empty, or equals a copy that stays.
   * It uses nothing of the survey, so that a mistake in the plan cannot lose rows.
   */
  async checkDrops(source: number): Promise<void> {
    const dropped = this.removed.filter((shard) => shard.source === source)
    const [kept] = this.table.type === 'sharded' ? [] : this.#layout.shardsOf(this.table)

    for (const shard of await filledShards(this.#sources, this.table.name, dropped)) {
      const columns = await this.#columnsOf(shard)
      const hasCopy =
        kept && (await this.#checksumOf(kept, columns)) === (await this.#checksumOf(shard, columns))
      if (!hasCopy) throw this.#notCopied(shard)
    }
  }

  #notCopied(shard: Shard): Error {
    return failed(
      `${this.#labelOf(shard)} has rows that the rebalance has not copied, so it does not delete them; rename that table, run the command again, and then insert the rows that you need`,
    )
  }

  async #checksumOf(shard: Shard, columns: readonly ColumnInfo[]): Promise<string> {
    const checksum = new Checksum()
    await this.#scan(shard, this.#selectAll(shard, columns), async (chunk) => {
      for (const row of chunk) checksum.add(row)
    })
    return String(checksum)
  }

  /** A correction treats the old copies of a table as one, and may drop some. So each must equal the one that stays, or be empty. */
  async #checkSameCopies(): Promise<void> {
    const [kept] = without(this.old, this.removed)
    if (!kept || this.old.length === 1) return

    const checksumOf = async (shard: Shard): Promise<string> => {
      this.#checkColumns(shard, await this.#columnsOf(shard))
      return this.#checksumOf(shard, this.#columns)
    }

    const expected = await checksumOf(kept)
    for (const shard of await filledShards(this.#sources, this.table.name, without(this.old, [kept])))
      if ((await checksumOf(shard)) !== expected)
        throw failed(
          `${this.#labelOf(shard)} has other rows than ${this.#labelOf(kept)}; put all rows into ${this.#labelOf(kept)}, and delete those of ${this.#labelOf(shard)}`,
        )
  }

  /** True if an earlier run has copied rows into this new shard. */
  async #isCopied(to: Shard, origins = this.old): Promise<boolean> {
    for (const from of origins)
      if (
        await this.#use(to, (session) => stateOfStep(session, this.#steps.nameOf(this.table.name, from, to)))
      )
        return true
    return false
  }

  async #copyOnce(session: Session, transfer: Transfer, step: Step): Promise<void> {
    const { from, to, rows } = transfer
    const hasRun = await once(session, this.#steps.nameOf(this.table.name, from, to), () =>
      this.#transfer(session, transfer, actualName(this.table.name, to), step),
    )
    if (!hasRun) step(rows)
  }

  #transfer(session: Session, { from, to }: Transfer, table: string, step: Step): Promise<void> {
    return this.#scan(from, this.#selectAll(from), async (chunk) => {
      const moved = chunk.filter((row) => this.#destinations(from, row).includes(to))
      await this.#insert(session, table, moved).catch((error) => {
        throw isFenbuError(error, 'DAL_UNIQUE_VIOLATION') ? duplicateIn(this.#labelOf(to), error) : error
      })
      step(moved.length)
    })
  }

  async #movesAny(from: Shard, condition: string, ignoresOwnSource: boolean): Promise<boolean> {
    if (!this.#key)
      return !!(await this.#scalar(from, `select 1 from ${this.#nameOf(from)} where ${condition} limit 1`))

    let isFound = false
    const note = async (moved: readonly { readonly to: Shard }[]): Promise<void> => {
      isFound ||= moved.some(({ to }) => !ignoresOwnSource || to.source !== from.source)
    }
    await this.#eachMovedKey(from, note, condition)
    return isFound
  }

  #origins(): Set<Shard> {
    return new Set(this.#transfers.map(({ from }) => from))
  }

  async #modelOf(shard: Shard): Promise<Model> {
    const { table } = this
    const { engine } = this.#sources
    const actual = actualName(table.name, shard)
    const definition = await this.#use(shard, (session) => engine.definitionOf(session, actual))
    const indexes = await this.#use(shard, (session) => engine.indexesOf(session, actual))

    const bound = [...this.#layout.tables.values()].flatMap((other) =>
      other.type === 'sharded' && table.type === 'sharded' && other.algorithm === table.algorithm
        ? [other.name]
        : [],
    )
    const columns = this.#columns.map(({ name }) => name)
    return { table: table.name, shard, definition, indexes, bound, columns }
  }

  async #eachMovedKey(
    from: Shard,
    visit: (moved: readonly { key: RawValue; to: Shard; rows: number }[]) => Promise<void>,
    condition = 'true',
  ): Promise<void> {
    const key = this.#sources.engine.selectedKey(this.#key!)
    await this.#scan(
      from,
      `select ${key}, count(*) from ${this.#nameOf(from)} where ${condition} group by ${key}`,
      async (chunk) => {
        const moved = chunk.flatMap(([key = null, rows]) =>
          this.#destinationsOfKey(from, key).map((to) => ({ key, to, rows: Number(rows) })),
        )
        if (moved.length > 0) await visit(moved)
      },
    )
  }

  #destinations(from: Shard, row: RawRow): readonly Shard[] {
    return this.#key ? this.#destinationsOfKey(from, row.at(-1) ?? null) : this.added
  }

  /** Empty if the key stays in its shard. */
  #destinationsOfKey(from: Shard, selected: RawValue): readonly Shard[] {
    const stored = this.#sources.engine.keyOf(selected)
    const to = this.table.type === 'sharded' ? shardOfStored(this.table, stored, this.#key!) : undefined
    if (to && isSameShard(to, from)) return []
    if (to && this.added.includes(to)) return [to]

    const problem = to
      ? `would move to ${this.#labelOf(to)}, which exists already; rows can move only to new shards`
      : 'has no shard in the new layout'
    throw failed(`the key ${shown(stored)} in ${this.#labelOf(from)} ${problem}`)
  }

  #transferOf(from: Shard, to: Shard): Transfer {
    const known = this.#transfers.find((transfer) => transfer.from === from && transfer.to === to)
    return known ?? this.#transfers[this.#transfers.push({ from, to, rows: 0 }) - 1]!
  }

  async #insert(session: Session, table: string, rows: readonly RawRow[]): Promise<void> {
    const columns = this.#columns.filter(({ isGenerated }) => !isGenerated)
    for (let at = 0; at < rows.length; ) {
      const batch: RawValue[][] = []
      for (
        let bytes = 0;
        at < rows.length && bytes < BATCH_BYTES_MAX && batch.length * columns.length < BATCH_VALUES_MAX;
        at++
      ) {
        const values = rows[at]!.filter((_, index) => this.#columns[index]?.isGenerated === false)
        bytes += values.reduce<number>((sum, each) => sum + ((each as string | null)?.length ?? 8), 0)
        batch.push(values)
      }
      await this.#sources.engine.insert(session, table, columns, batch)
    }
  }

  async #checkEmpty(shard: Shard): Promise<void> {
    if (await this.#scalar(shard, `select 1 from ${this.#nameOf(shard)} limit 1`))
      throw failed(
        `${this.#labelOf(shard)} is a new shard, but exists and has rows; ${this.#layout.isPlain ? 'delete them, also if a migration has inserted them' : 'drop or rename it'}`,
      )
  }

  /** The order does not matter, because rows are read and written by column name. */
  #checkColumns(shard: Shard, columns: readonly ColumnInfo[]): void {
    const describe = (list: readonly ColumnInfo[]): string =>
      list
        .map(({ name, type, isGenerated }) => `${name} ${type}${isGenerated ? ' generated' : ''}`)
        .sort()
        .join(', ')
    const [wanted, found] = [describe(this.#columns), describe(columns)]
    if (wanted !== found)
      throw failed(
        `${this.#labelOf(shard)} has the columns (${found}), but ${this.#labelOf(this.#present[0]!)} has (${wanted}); give them the same columns`,
      )
  }

  /** Leaves out the hidden key that MySQL can give a table without one, because each shard counts it from 1. */
  async #columnsOf(shard: Shard): Promise<ColumnInfo[]> {
    const columns = await this.#sources.columnsOf(this.table.name, shard)
    if (this.table.type !== 'sharded') return columns
    return columns.filter((column) => !this.#sources.engine.isHiddenKey?.(column))
  }

  /** All columns, then the key. */
  #selectAll(shard: Shard, columns = this.#columns): string {
    const { engine } = this.#sources
    const list = [...columns.map(engine.selected), ...(this.#key ? [engine.selectedKey(this.#key)] : [])]
    return `select ${list.map((each, at) => `${each} as fenbu_${at}`).join(', ')} from ${this.#nameOf(shard)}`
  }

  #scan(shard: Shard, sql: string, visit: (rows: readonly RawRow[]) => Promise<void>): Promise<void> {
    const { canonical } = this.#sources.engine
    return this.#use(shard, async (session) => {
      for await (const { rows } of session.stream(statementOf(sql), BATCH_ROWS))
        await visit(canonical ? rows.map((row) => row.map(canonical)) : rows)
    })
  }

  #scalar(shard: Shard, sql: string): Promise<RawValue | undefined> {
    return this.#use(shard, (session) => session.scalar(sql))
  }

  #use<Result>({ source }: Shard, action: (session: Session) => Promise<Result>): Promise<Result> {
    return this.#sources.use(source, action)
  }

  #nameOf(shard: Shard): string {
    return this.#sources.nameOf(this.table.name, shard)
  }

  #labelOf(shard: Shard): string {
    return this.#sources.labelOf(this.table.name, shard)
  }
}

/** The ways in which the planned tables will differ from their models. Equal ones are given once. */
export function newTableWarnings(moves: readonly TableMove[]): Set<string> {
  return new Set(moves.flatMap(({ newTables }) => newTables.flatMap(({ warnings }) => warnings)))
}
