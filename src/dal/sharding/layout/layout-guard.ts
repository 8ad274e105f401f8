import { randomUUID } from 'node:crypto'
import { isFenbuError } from '../../../platform/base/index.ts'
import {
  type Algorithm,
  dalError,
  hasPeriods,
  intervalOf,
  isExtension,
  type Layout,
  type Table,
} from '../../core/index.ts'
import type { BaseEngine } from '../../engines/engine.ts'
import type { Session } from '../../engines/session.ts'
import type { Cluster } from '../../runtime/cluster.ts'
import { isOutage } from '../../runtime/server-health.ts'
import {
  describeLayout,
  type LayoutRecord,
  mismatch,
  otherPlacement,
  PLAIN_VERSION,
  type Placement,
  RECHECK_MS,
  readRecord,
  VERSION,
  writeRecord,
} from './layout-record.ts'
import { rowCountOf, tableExists } from './own-tables.ts'

/** Compares the configured layout with the recorded one, and records it where it is new. */
export class LayoutGuard {
  /** Tables that the databases have recorded and this configuration lacks. Statements on them are refused. */
  readonly unconfigured: Set<string> = new Set()
  /** For each interval, the latest `to` up to which a record has allowed inserts. */
  readonly openUntil: Map<Algorithm, string> = new Map()
  readonly #cluster: Cluster<BaseEngine>
  readonly #layout: Layout
  /** The layout as the options give it, and with the periods that it has adopted since. */
  readonly #configured: Placement
  #wanted: Placement
  /** By source, the state of the last record that was read. */
  readonly #states: LayoutRecord['state'][] = []
  readonly #checkedAtMs: number[] = []
  readonly #checks: (Promise<void> | undefined)[] = []
  readonly #version: number
  readonly #checkNew: (table: string) => Promise<void>
  #id: string | undefined
  #recordingAgain: Promise<void> | undefined

  /** `checkNew` runs before a table is recorded. By default it refuses a table that exists without suffixes. */
  constructor(cluster: Cluster<BaseEngine>, layout: Layout, checkNew?: (table: string) => Promise<void>) {
    this.#cluster = cluster
    this.#version = layout.isPlain ? PLAIN_VERSION : VERSION
    this.#checkNew = checkNew ?? ((table) => this.#checkUnused(table))
    this.#layout = layout
    this.#configured = describeLayout(layout)
    this.#wanted = this.#configured
  }

  /** A source that is down or overdue is checked when it is first used, unless something must be recorded. */
  async open(): Promise<void> {
    const reads: Promise<LayoutRecord | undefined>[] = []
    const answers = await this.#cluster.askAll((_, source) => {
      reads[source] = this.#cluster.inspect(source, readRecord)
      return reads[source]
    })
    if (this.#isRecorded(answers)) return

    // Recording needs every source, so a slow one gets its full time.
    if (this.#isRecorded(await Promise.allSettled(reads))) return
    await Promise.all(reads)
    await this.#record()
  }

  isFresh(source: number): boolean {
    return performance.now() - (this.#checkedAtMs[source] ?? -Infinity) < RECHECK_MS
  }

  check(source: number): Promise<void> | undefined {
    if (this.isFresh(source)) return undefined
    this.#checks[source] ??= this.#read(source).finally(() => {
      this.#checks[source] = undefined
    })
    return this.#checks[source]
  }

  /**
   * Fails if rows may have moved before a statement that has just run. That statement has succeeded, so a source that cannot be
   * asked is no failure. Neither is a rebalance that has deleted nothing yet, and may be waiting for this transaction.
   */
  async checkAfterStatement(source: number): Promise<void> {
    const { health } = this.#cluster.sources[source]!
    try {
      // A check in flight may have read the record before this process was frozen.
      for (let left = this.#checks[source] ? 2 : 1; left > 0; left--) {
        const check = this.check(source)
        if (check) await health.unlessOverdue(check)
      }
    } catch (error) {
      const isCleaning = isFenbuError(error, 'DAL_REBALANCING') && this.#states[source] === 'cleaning'
      if (isCleaning || isFenbuError(error, 'DAL_LAYOUT_MISMATCH')) throw error
    }
  }

  /** Reads a record now, only to adopt the periods that it adds to these tables. `fenbu dal extend` writes the first source first. */
  async readPeriods(tables: readonly (Table | undefined)[], source = 0): Promise<void> {
    if (!tables.some(hasPeriods)) return
    const record = await this.#cluster.inspect(source, readRecord)
    if (record && record.id === (this.#id ?? record.id)) this.adoptPeriods(record)
  }

  adoptPeriods({ tables, source, closedFrom = {} }: LayoutRecord): void {
    // Bound tables share their periods, so one of them cannot adopt any that the other lacks.
    const ends = new Map<Algorithm, string>()
    const closed = new Map<Algorithm, string>()
    for (const table of this.#layout.tables.values()) {
      const to = intervalOf(tables[table.name])?.to
      if (table.type !== 'sharded' || to === undefined) continue
      if ((ends.get(table.algorithm) ?? to) !== to)
        throw mismatch(
          `${source} has recorded other periods for ${table.name} than for a table that is bound with it; run fenbu dal extend with this configuration`,
        )
      ends.set(table.algorithm, to)
      if (Object.hasOwn(closedFrom, table.name)) closed.set(table.algorithm, closedFrom[table.name]!)
    }

    for (const [algorithm, end] of ends) {
      const to = closed.get(algorithm) ?? end
      if (to > (this.openUntil.get(algorithm) ?? '')) this.openUntil.set(algorithm, to)
    }

    const { extensions } = this.#layout
    this.#layout.adoptPeriods(tables)
    if (this.#layout.extensions !== extensions) this.#wanted = describeLayout(this.#layout)
  }

  /** Compares the records of all sources, and records nothing. */
  async checkAll(): Promise<void> {
    const records = await Promise.all(this.#cluster.sources.map(({ control }) => control.use(readRecord)))
    this.#id ??= records[0]?.id
    for (const [source, record] of records.entries())
      this.#compare(source, record ?? this.#refuseEmpty(source))
  }

  /** Fails unless a session is connected to that source. */
  async checkSession(source: number, session: Session): Promise<void> {
    this.#compare(source, (await readRecord(session)) ?? this.#refuseEmpty(source))
  }

  async #read(source: number): Promise<void> {
    const startMs = performance.now()
    const check = () => this.#cluster.sources[source]!.check((session) => this.checkSession(source, session))
    try {
      await check()
    } catch (error) {
      if (!isFenbuError(error, 'DAL_LAYOUT_MISMATCH')) throw error
      this.#recordingAgain ??= this.#recordIfEmptied().finally(() => {
        this.#recordingAgain = undefined
      })
      await this.#recordingAgain
      await check()
    }
    this.#checkedAtMs[source] = startMs
  }

  /** A test suite empties the tables of all sources. If only some lack their record, those have lost their data and stay refused. */
  async #recordIfEmptied(): Promise<void> {
    // A source that cannot be read may have its record, and the caller's next check reports the mismatch.
    const count = await this.#commonRowCount('fenbu_layout').catch(() => undefined)
    if (count === 0) await this.#write(this.#id!)
    if (count !== 1) return

    // Another process may have recorded the layout first, under a new id.
    const records = await Promise.all(this.#cluster.sources.map(({ control }) => control.use(readRecord)))
    const id = records[0]?.id
    if (id !== undefined && records.every((record) => record?.id === id)) this.#id = id
  }

  /** Undefined unless every source has the table, with the same number of rows. */
  async #commonRowCount(table: string): Promise<number | undefined> {
    const counts = await Promise.all(
      this.#cluster.sources.map(({ control }) => control.use((session) => rowCountOf(session, table))),
    )
    return new Set(counts).size === 1 ? counts[0] : undefined
  }

  /** Compares the records that were read. True if there is one, and all have the whole layout. */
  #isRecorded(answers: readonly PromiseSettledResult<LayoutRecord | undefined>[]): boolean {
    const records = answers.flatMap((answer) => (answer.status === 'fulfilled' ? [answer.value] : []))
    this.#id = records.find((record) => record)?.id

    for (const [source, answer] of answers.entries())
      if (answer.status === 'fulfilled' && answer.value) this.#compare(source, answer.value)
    for (const answer of answers)
      if (answer.status === 'rejected' && !isOutage(answer.reason)) throw answer.reason

    return records.length > 0 && records.every((record) => record && this.#isComplete(record))
  }

  #isComplete({ state, tables }: LayoutRecord): boolean {
    return state === 'ready' && Object.keys(this.#wanted.tables).every((name) => Object.hasOwn(tables, name))
  }

  async #record(): Promise<void> {
    const { sources } = this.#cluster
    const records = await Promise.all(sources.map(({ control }) => control.use(readRecord)))
    // Another process may have started meanwhile.
    if (!records[0] && records.some(Boolean) && !(await sources[0]!.control.use(readRecord)))
      this.#refuseEmpty(0)

    for (const name of Object.keys(this.#wanted.tables))
      if (!records.some((record) => record?.tables[name])) await this.#checkNew(name)

    await this.#write(randomUUID())
  }

  /** The first source is written first and becomes ready last, so that a start after a crash can distinguish new sources from lost ones. */
  async #write(id: string): Promise<void> {
    const { sources } = this.#cluster
    const first = await this.#ensure(0, {
      version: this.#version,
      id,
      source: sources[0]!.name,
      state: 'creating',
      ...this.#wanted,
    })
    for (let source = 1; source < sources.length; source++) {
      if (first.state === 'ready' && !(await sources[source]!.control.use(readRecord)))
        this.#refuseEmpty(source)
      await this.#ensure(source, { ...first, source: sources[source]!.name, state: 'ready' })
    }
    await this.#ensure(0, first, 'ready')
  }

  /** Creates the record of a source, or adds the tables that it lacks. */
  #ensure(source: number, initial: LayoutRecord, state?: 'ready'): Promise<LayoutRecord> {
    return this.#cluster.sources[source]!.control.use(async (session) => {
      for (;;) {
        const record = await readRecord(session)
        if (record && source === 0) this.#id = record.id
        if (record) this.#compare(source, record)
        const next = record
          ? { ...record, state: state ?? record.state, tables: { ...record.tables, ...this.#wanted.tables } }
          : initial
        if (JSON.stringify(next) === JSON.stringify(record)) return next
        await writeRecord(session, record, next)
      }
    })
  }

  /** A table that was unsharded until now is in the first source, where the new placement would hide its rows. */
  async #checkUnused(name: string): Promise<void> {
    const spec = this.#wanted.tables[name]!
    // The copies of a broadcast table outlive an emptied record, and a test suite may have filled them again.
    const wasEmptied = spec.type === 'broadcast' && (await this.#commonRowCount('fenbu_layout')) === 0
    if (wasEmptied && (await this.#commonRowCount(name)) !== undefined) return

    for (const [source, { control }] of this.#cluster.sources.entries()) {
      const isInPlace =
        spec.type === 'unsharded'
          ? spec.source === source
          : spec.type === 'broadcast' && this.#wanted.sources.length === 1
      if (isInPlace || !(await control.use((session) => tableExists(session, name)))) continue
      // A process that started a moment earlier may have recorded the table and created it.
      const record = await control.use(readRecord)
      if (record?.tables[name]) return

      const found = `${name} is newly configured as ${spec.type}, but ${this.#wanted.sources[source]} has a plain table of that name`
      const canRebalance = source === 0 && record !== undefined
      if (canRebalance && spec.type === 'broadcast')
        throw mismatch(`${found}; copy it to the other sources with fenbu dal rebalance`)

      const ifEmpty = canRebalance ? '. An empty table needs only fenbu dal rebalance' : ''
      const canAdopt = source === 0 && (record?.sources.length ?? 1) === 1
      const adopt = `on PostgreSQL or MySQL, run fenbu dal adopt with ${this.#wanted.sources[0]} as the only source, and add others with fenbu dal rebalance; otherwise `
      throw mismatch(
        `${found}; ${canAdopt ? adopt : ''}rename it, create ${name} anew and copy the rows${ifEmpty}`,
      )
    }
  }

  #compare(source: number, record: LayoutRecord): void {
    const { sources, tables } = this.#configured
    const name = sources[source]!
    this.#states[source] = record.state
    if (record.version !== this.#version) throw otherPlacement(name, record)
    if (record.state === 'copying' || record.state === 'cleaning')
      throw dalError(
        'DAL_REBALANCING',
        `${name} is being rebalanced (${Object.keys(record.tables).join(', ')}); wait for fenbu dal rebalance, or run it again${record.state === 'copying' ? ', to resume or with --abort' : ''}`,
      )

    if (record.sources.join() !== sources.join())
      throw mismatch(
        `the sources are configured as ${sources.join(', ')}, but ${name} has recorded ${record.sources.join(', ')}; use those, or add a source with fenbu dal rebalance`,
      )
    if (record.source !== name)
      throw mismatch(`the URL of ${name} leads to the database of ${record.source}; correct the URL`)
    if (record.id !== this.#id)
      throw mismatch(`${name} belongs to another set of shards than the other sources; correct the URLs`)

    for (const [table, spec] of Object.entries(record.tables)) {
      if (!Object.hasOwn(tables, table)) {
        this.unconfigured.add(table)
        continue
      }
      if (JSON.stringify(tables[table]) === JSON.stringify(spec) || isExtension(tables[table], spec)) continue

      const orExtend = isExtension(spec, tables[table])
        ? ', or add the periods first with fenbu dal extend'
        : ''
      throw mismatch(
        `${table} is configured as ${JSON.stringify(tables[table])}, but ${name} has recorded ${JSON.stringify(spec)}; use that, or change the layout with fenbu dal rebalance${orExtend}`,
      )
    }
    this.adoptPeriods(record)
  }

  #refuseEmpty(source: number): never {
    throw mismatch(
      `${this.#wanted.sources[source]} has no recorded layout, but other sources have; correct its URL, or restore it from a backup`,
    )
  }
}
