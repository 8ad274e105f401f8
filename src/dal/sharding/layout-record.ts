// The table `fenbu_layout` of each source: docs/internals/dal.md describes it.
import { randomUUID } from 'node:crypto'
import { isFenbuError } from '../../platform/base/index.ts'
import { ast, dalError, type Layout, type Shard, specOf, type TableSpec } from '../core/index.ts'
import type { BaseEngine } from '../engines/engine.ts'
import type { Session } from '../engines/session.ts'
import type { Cluster } from '../runtime/cluster.ts'
import { isOutage } from '../runtime/server-health.ts'
import { createOwnTable, rowCountOf, run, runUnindexed, tableExists } from './own-tables.ts'

const { raw, value } = ast

/** The version of a layout of `sharded()`. */
export const VERSION = 1
/** The version of a plain layout. Release cb9c403 would look for tables with suffixes, and refuses this version. */
export const PLAIN_VERSION = 2
/**
 * The stored version while a rebalance corrects a placement, which release 0.3.0 could neither resume nor abort. The version
 * of the layout is then stored as `layoutVersion`. Only `readRecord` and `writeRecord` see that form.
 */
const CORRECTING_VERSION = 3
/** A process reads the record of a source again before it uses that source, if its last read is older than this. */
export const RECHECK_MS = 1_000

export interface LayoutRecord {
  readonly version: number
  /** Shared by the sources that belong together. */
  readonly id: string
  /** The name of the source that holds this record. */
  readonly source: string
  /** `creating`: the other sources may have no record yet. */
  readonly state: 'creating' | 'ready' | 'copying' | 'cleaning'
  readonly sources: readonly string[]
  readonly tables: Readonly<Record<string, TableSpec>>
  /**
   * The layout that a rebalance leads to. `run` is `backward` once an abort has begun. Release cb9c403 does not write that
   * field, and refuses to continue a rebalance that has it, whose fence it would leave in place.
   */
  readonly target?: (Target & { readonly run?: 'forward' | 'backward' }) | undefined
}

export type Placement = Pick<LayoutRecord, 'sources' | 'tables'>

export interface Target extends Placement {
  /** Set if the rebalance corrects or removes an entry. For each corrected table, the actual tables that it had at the start. */
  readonly origins?: Readonly<Record<string, readonly Shard[]>> | undefined
}

export function describeLayout(layout: Layout): Placement {
  const tables = [...layout.tables.values()].sort((a, b) => (a.name < b.name ? -1 : 1))
  return {
    sources: layout.sources,
    tables: Object.fromEntries(tables.map((table) => [table.name, specOf(table)])),
  }
}

export async function readRecord(session: Session): Promise<LayoutRecord | undefined> {
  if (!(await tableExists(session, 'fenbu_layout'))) return undefined
  const text = await session.scalar('select layout from fenbu_layout')
  if (text === undefined) return undefined

  const { layoutVersion, ...record } = JSON.parse(text as string) as LayoutRecord & { layoutVersion?: number }
  if (record.version === CORRECTING_VERSION && layoutVersion) return { ...record, version: layoutVersion }
  if (record.version === VERSION || record.version === PLAIN_VERSION) return record
  throw mismatch(
    `${session.label} has a layout of version ${record.version}, and this fenbu reads up to version ${CORRECTING_VERSION}; upgrade fenbu`,
  )
}

/** Replaces `expected`, or with undefined creates the record. Does nothing if another process has changed it first. */
export async function writeRecord(
  session: Session,
  expected: LayoutRecord | undefined,
  record: LayoutRecord,
): Promise<void> {
  const text = value(storedText(record))
  if (expected) {
    await runUnindexed(
      session,
      raw`update fenbu_layout set layout = ${text} where layout = ${value(storedText(expected))}`,
    )
    return
  }
  await createOwnTable(session, 'fenbu_layout')
  await run(session, raw`insert into fenbu_layout values (1, ${text})`).catch((error) => {
    if (!isFenbuError(error, 'DAL_UNIQUE_VIOLATION')) throw error
  })
}

function storedText(record: LayoutRecord): string {
  if (!record.target?.origins) return JSON.stringify(record)
  return JSON.stringify({ ...record, version: CORRECTING_VERSION, layoutVersion: record.version })
}

/** Compares the configured layout with the recorded one, and records it where it is new. */
export class LayoutGuard {
  /** Tables that the databases have recorded and this configuration lacks. Statements on them are refused. */
  readonly unconfigured: Set<string> = new Set()
  readonly #cluster: Cluster<BaseEngine>
  readonly #wanted: Placement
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
    this.#wanted = describeLayout(layout)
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

  check(source: number): Promise<void> | undefined {
    if (performance.now() - (this.#checkedAtMs[source] ?? -Infinity) < RECHECK_MS) return undefined
    this.#checks[source] ??= this.#read(source).finally(() => {
      this.#checks[source] = undefined
    })
    return this.#checks[source]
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
    const { sources, tables } = this.#wanted
    const name = sources[source]!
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
      if (!Object.hasOwn(tables, table)) this.unconfigured.add(table)
      else if (JSON.stringify(tables[table]) !== JSON.stringify(spec))
        throw mismatch(
          `${table} is configured as ${JSON.stringify(tables[table])}, but ${name} has recorded ${JSON.stringify(spec)}; use that, or change the layout with fenbu dal rebalance`,
        )
    }
  }

  #refuseEmpty(source: number): never {
    throw mismatch(
      `${this.#wanted.sources[source]} has no recorded layout, but other sources have; correct its URL, or restore it from a backup`,
    )
  }
}

/** The error for a configuration of `shards()` on the databases of `sharded()`, or the reverse. */
export function otherPlacement(source: string, { version }: LayoutRecord): Error {
  const owner =
    version === PLAIN_VERSION
      ? 'shards(), whose tables have no suffixes'
      : 'sharded(), whose tables have suffixes'
  return mismatch(`${source} has the layout of ${owner}; use that function, or correct the URL`)
}

export function mismatch(message: string): Error {
  return dalError('DAL_LAYOUT_MISMATCH', message)
}
