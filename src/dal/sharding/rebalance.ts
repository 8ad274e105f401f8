// Moves rows to the shards of a new layout while the application is stopped. docs/internals/dal.md lists the steps.
import { createHash } from 'node:crypto'
import { sleep } from '../../base/index.ts'
import { nodeTimers } from '../../engines/index.ts'
import { statementOf } from '../compile/template.ts'
import { actualName, algorithmOf, ast, type Layout, type Shard, type Table } from '../core/index.ts'
import { quoted, type Session } from '../engines/session.ts'
import { Cluster } from '../runtime/cluster.ts'
import { applyChange, type Entry, incomplete, readEntries, stepOf } from './ddl-journal.ts'
import {
  describeLayout,
  type LayoutRecord,
  mismatch,
  RECHECK_MS,
  readRecord,
  writeRecord,
} from './layout-record.ts'
import { resolveShardedOptions, type ShardedOptions } from './options.ts'
import { run } from './own-tables.ts'
import { failed, TableMove } from './table-move.ts'

export interface RebalanceProgress {
  readonly phase: 'copy' | 'verify' | 'clean'
  /** Rows of this phase. */
  readonly done: number
  readonly total: number
}

export interface RebalanceResult {
  /** False if the databases already had this layout. */
  readonly hasChanged: boolean
  /** Rows that this run found to move or copy. A run that resumes the cleanup finds only those that are left. */
  readonly tables: readonly {
    readonly name: string
    readonly rows: number
    readonly newShards: readonly string[]
  }[]
}

export interface RebalanceOptions {
  /** Only count the rows that would move. */
  readonly dryRun?: boolean
  readonly onProgress?: (progress: RebalanceProgress) => void
}

/** Changes the recorded layout to the configured one. After a crash, the same call resumes. */
export async function rebalance(
  options: ShardedOptions,
  { dryRun = false, onProgress = () => {} }: RebalanceOptions = {},
): Promise<RebalanceResult> {
  // The lock, a reader and a writer may all be in one source.
  const resolved = resolveShardedOptions({ ...options, poolSize: 3 })
  const cluster = new Cluster(resolved)
  try {
    return await cluster.sources[0]!.pool.use(async (session) => {
      // Closing the pool releases it.
      await session.setMigrationLock!(true)
      const record = await readRecord(session)
      if (!record || record.state === 'creating')
        throw failed(
          `${session.label} has no recorded layout; start the application once with the old configuration`,
        )
      return new Rebalance(cluster, resolved.layout, record, await readEntries(session), onProgress).run(
        dryRun,
      )
    })
  } finally {
    await cluster.close()
  }
}

class Rebalance {
  readonly #cluster: Cluster
  /** The record of the first source, which is changed first and becomes ready last. */
  readonly #old: LayoutRecord
  readonly #target: Pick<LayoutRecord, 'sources' | 'tables'>
  readonly #entries: readonly Entry[]
  /** Parents before the tables that refer to them. */
  readonly #moves: readonly TableMove[]
  readonly #onProgress: (progress: RebalanceProgress) => void

  constructor(
    cluster: Cluster,
    layout: Layout,
    old: LayoutRecord,
    entries: readonly Entry[],
    onProgress: (progress: RebalanceProgress) => void,
  ) {
    this.#cluster = cluster
    this.#old = old
    this.#entries = entries
    this.#onProgress = onProgress
    // A table that is new in the configuration is recorded when the application starts.
    const tables = Object.entries(describeLayout(layout).tables).filter(([name]) =>
      Object.hasOwn(old.tables, name),
    )
    this.#target = { sources: layout.sources, tables: Object.fromEntries(tables) }
    checkChange(old, this.#target)
    const runId = createHash('sha256')
      .update(JSON.stringify([old.sources, old.tables, this.#target]))
      .digest('hex')
      .slice(0, 12)
    this.#moves = parentsFirst(Object.keys(old.tables), entries).map((name) => {
      const table = layout.tables.get(name)!
      return new TableMove(cluster, table, oldShardsOf(table, old), layout.shardsOf(table), runId)
    })
  }

  async run(isDryRun: boolean): Promise<RebalanceResult> {
    const { state, sources, tables } = this.#old
    await this.#checkSources()
    const isSame =
      sources.length === this.#target.sources.length &&
      Object.keys(tables).every(
        (name) => JSON.stringify(tables[name]) === JSON.stringify(this.#target.tables[name]),
      )
    if (state === 'ready' && isSame) return { hasChanged: false, tables: [] }
    const unfinished = this.#entries.find((entry) => entry.state === 'started')
    if (unfinished) throw incomplete(unfinished, '')
    await this.#checkNothingInDoubt()
    const report = []
    for (const move of this.#moves) {
      const newShards = move.added.map(
        (shard) => `${this.#target.sources[shard.source]}.${actualName(move.table.name, shard)}`,
      )
      report.push({ name: move.table.name, rows: await move.survey(state === 'cleaning'), newShards })
    }
    const result = { hasChanged: true, tables: report }
    if (isDryRun) return result
    const total = report.reduce((sum, { rows }) => sum + rows, 0)
    if (state !== 'cleaning') await this.#copy(total)
    await this.#record({ ...this.#old, state: 'cleaning', target: this.#target })
    const step = this.#progress(
      'clean',
      report.reduce((sum, { rows }, at) => sum + (this.#moves[at]!.table.type === 'sharded' ? rows : 0), 0),
    )
    for (const move of this.#moves.toReversed()) await move.clean(step)
    for (const move of this.#moves.toReversed())
      for (const shard of move.removed) await this.#drop(move.table.name, shard)
    await this.#record({ ...this.#old, ...this.#target, state: 'ready', target: undefined })
    return result
  }

  async #copy(total: number): Promise<void> {
    await this.#record({ ...this.#old, state: 'copying', target: this.#target })
    // After this time, a process that was left running reads the record before its next statement, and is refused.
    await sleep(nodeTimers, RECHECK_MS)
    await this.#checkNothingInDoubt()
    const newSources = this.#target.sources
      .map((_, source) => ({ source, suffix: '' }))
      .slice(this.#old.sources.length)
    for (const { seq, change } of this.#entries) {
      const shards =
        change.table === undefined
          ? newSources
          : (this.#moves.find(({ table }) => table.name === change.table)?.added ?? [])
      for (const shard of shards)
        await this.#use(shard.source, (session) => applyChange(session, seq, change, shard))
    }
    const copied = this.#progress('copy', total)
    for (const move of this.#moves) await move.copy(copied)
    const step = this.#progress('verify', total)
    for (const move of this.#moves) {
      const problem = await move.verify(step)
      if (problem === undefined) continue
      for (const each of this.#moves.toReversed()) await each.discardCopies()
      throw failed(
        `${problem}; the old shards are unchanged and the copies were deleted. Stop every writer and run it again`,
      )
    }
  }

  async #checkSources(): Promise<void> {
    for (const [source, name] of this.#target.sources.entries()) {
      const record = await this.#use(source, readRecord)
      if (record ? record.id === this.#old.id && record.source === name : source >= this.#old.sources.length)
        continue
      throw mismatch(
        `${name} ${record ? `has the layout of ${record.source}, or of another set of shards` : 'has no recorded layout'}; correct its URL`,
      )
    }
  }

  async #checkNothingInDoubt(): Promise<void> {
    for (const [source, name] of this.#target.sources.entries()) {
      const count = await this.#use(source, (session) => this.#cluster.engine.sharding!.countInDoubt(session))
      if (count > 0)
        throw failed(
          `${name} has ${count} prepared transactions; stop the application and finish them with fenbu tx resolve`,
        )
    }
  }

  async #record(record: LayoutRecord): Promise<void> {
    const sources = [...this.#target.sources.entries()]
    for (const [source, name] of record.state === 'ready' ? sources.reverse() : sources)
      await this.#use(source, async (session) =>
        writeRecord(session, await readRecord(session), { ...record, source: name }),
      )
  }

  /** Drops an emptied table, and forgets its schema changes in case a later layout brings it back. */
  async #drop(table: string, shard: Shard): Promise<void> {
    await this.#use(shard.source, async (session) => {
      await session.query(
        statementOf(`drop table if exists ${quoted(session.engine.name, actualName(table, shard))}`),
      )
      for (const { seq, change } of this.#entries)
        if (change.table === table)
          await run(session, ast.raw`delete from fenbu_step where step = ${ast.value(stepOf(seq, shard))}`)
    })
  }

  #progress(phase: RebalanceProgress['phase'], total: number): (rows: number) => void {
    let done = 0
    this.#onProgress({ phase, done, total })
    return (rows) => {
      done += rows
      this.#onProgress({ phase, done, total })
    }
  }

  #use<Result>(source: number, action: (session: Session) => Promise<Result>): Promise<Result> {
    return this.#cluster.sources[source]!.pool.use(action)
  }
}

function checkChange(old: LayoutRecord, target: Pick<LayoutRecord, 'sources' | 'tables'>): void {
  if (old.target && JSON.stringify(old.target) !== JSON.stringify(target))
    throw failed(
      `an interrupted rebalance leads to ${JSON.stringify(old.target)}; finish it with that configuration first`,
    )
  if (old.sources.some((name, at) => target.sources[at] !== name))
    throw failed(
      `the recorded sources are ${old.sources.join(', ')}; keep them in that order, and add new ones at the end`,
    )
  for (const [name, spec] of Object.entries(old.tables)) {
    const withoutAlgorithm = (each: object | undefined): string =>
      JSON.stringify({ ...each, algorithm: undefined })
    if (withoutAlgorithm(spec) !== withoutAlgorithm(target.tables[name]))
      throw failed(
        `${name} is recorded as ${withoutAlgorithm(spec)}, which a rebalance cannot change; configure it like that`,
      )
  }
}

function oldShardsOf(table: Table, { sources, tables }: LayoutRecord): readonly Shard[] {
  const spec = tables[table.name]!
  if (spec.type === 'sharded') return algorithmOf(spec.algorithm, sources.length).shards
  return sources.flatMap((_, source) =>
    spec.type === 'broadcast' || spec.source === source ? [{ source, suffix: '' }] : [],
  )
}

function parentsFirst(tables: readonly string[], entries: readonly Entry[]): string[] {
  const [sorted, seen] = [[] as string[], new Set<string>()]
  const visit = (table: string): void => {
    if (seen.has(table) || !tables.includes(table)) return
    seen.add(table)
    for (const { change } of entries) if (change.table === table) change.references.forEach(visit)
    sorted.push(table)
  }
  tables.forEach(visit)
  return sorted
}
