// Schema changes on all shards. `fenbu_ddl` in the first source lists them, and `fenbu_step` in each source lists the actual
// tables to which each was applied: docs/internals/dal.md.
import { createHash } from 'node:crypto'
import type { RawNode } from 'kysely'
import { shownError, sleep } from '../../../platform/base/index.ts'
import { nodeTimers } from '../../../platform/host/index.ts'
import { needsPgAutocommit } from '../../../sql/connection/index.ts'
import { render, type Statement, statementOf, type Template } from '../../compile/template.ts'
import {
  actualName,
  ast,
  dalError,
  existingNameOf,
  type Flavor,
  filledColumnsOf,
  hasPeriods,
  type Layout,
  type Node,
  partWithoutTable,
  planDdl,
  planRawDdl,
  redefines,
  rulesOf,
  type Shard,
  type Snapshot,
  targetsOf,
} from '../../core/index.ts'
import { createUnlessExists } from '../../engines/concurrent-create.ts'
import { quoted, type Session } from '../../engines/session.ts'
import type { Cluster } from '../../runtime/cluster.ts'
import type { Access, Connection } from '../../runtime/connection.ts'
import type { LayoutGuard } from '../layout/layout-guard.ts'
import { mismatch } from '../layout/layout-record.ts'
import { createOwnTable, run, runUnindexed, tableExists } from '../layout/own-tables.ts'
import { whileEmpty } from '../query/broadcast-guard.ts'
import { SCHEMA_CHECK_MS } from '../query/schema-watch.ts'
import { holesForName } from './constraint-names.ts'
import { dropInvalidIndex } from './invalid-index.ts'
import { changesIntegerKey } from './key-definition.ts'
import { type MigrationRun, readSnapshot } from './migration-run.ts'
import { checkChangedTable, findRetired } from './missing-tables.ts'
import { ownerOf } from './part-owner.ts'

const { raw, value } = ast

/** Version 1 has no field for its version, and neither `fills` nor `after`. */
const ENTRY_VERSION = 2

/** The `table` of raw SQL that names none. Unlike a schema or a type, it may need tables, so a rebalance must not replay it. */
export const EVERY_SOURCE = '*'

/** A schema change on a logical table. */
export interface Change extends Pick<Template, 'sql' | 'holes'> {
  /** Undefined for a schema or type. */
  readonly table?: string | undefined
  /** The name of the index, for a change of an index. */
  readonly index?: string | undefined
  readonly references: readonly string[]
  /** A column of a broadcast table whose generated values allow the change only while the table is empty. */
  readonly fills?: string | undefined
  /** The definitions that a change of a migration has left, by which a rerun finds out whether it was undone. */
  readonly after?: Snapshot | undefined
}

/** `applied`: it is on all shards, but its migration is not recorded yet, so a rerun of that migration skips it. */
type State = 'started' | 'applied' | 'done'

export interface Entry {
  readonly seq: number
  readonly state: State
  readonly change: Change
}

export class DdlJournal {
  readonly #cluster: Cluster
  readonly #layout: Layout
  readonly #sharded: ReadonlySet<string>
  readonly #guard: LayoutGuard
  readonly migrations: WeakMap<Connection, MigrationRun> = new WeakMap()

  constructor(cluster: Cluster, layout: Layout, sharded: ReadonlySet<string>, guard: LayoutGuard) {
    this.#cluster = cluster
    this.#layout = layout
    this.#sharded = sharded
    this.#guard = guard
  }

  async entries(): Promise<Entry[]> {
    return this.#cluster.sources[0]!.control.use(readEntries)
  }

  /** The change that a statement makes, with the names that the actual tables have now, and where it runs. */
  async preview(node: Node): Promise<{ change: Change; shards: readonly Shard[] }> {
    const entries = await this.entries()
    const compiled = await this.#compile(node, entries)
    const shards = await this.#shardsToChange(compiled, entries)
    return { change: await this.#withActualNames(node, compiled, shards), shards }
  }

  #shardsOf({ table }: Change): readonly Shard[] {
    if (table === undefined || table === EVERY_SOURCE)
      return this.#layout.shardsOf({ type: 'broadcast', name: '' })
    return this.#layout.shardsOf(
      this.#layout.tables.get(table) ?? { type: 'unsharded', name: table, source: 0 },
    )
  }

  /** Leaves out the retired periods of the table, and of the tables to which the change refers. */
  async #shardsToChange(change: Change, entries: readonly Entry[]): Promise<readonly Shard[]> {
    const { table = '', references, sql } = change
    const all = this.#shardsOf(change)
    if (!hasPeriods(this.#layout.tables.get(table))) return all

    // An interrupted change continues from the period with which it began. A `drop table` may have removed all of them.
    const started = entries.find((each) => each.state === 'started' && each.change.sql === sql)
    for (const [at, shard] of all.entries())
      if (started && (await this.#hasReached(started, shard))) return all.slice(at)

    // The first `create table if not exists` may find some periods that were made by hand, and creates all others.
    const isKnown = entries.some((each) => each.state !== 'started' && each.change.table === table)
    const adopts = !isKnown && /^\s*create\s+(?:\w+\s+)?table\s+if\s+not\b/i.test(sql)
    const parents = references.filter((name) => name !== table)
    let first = 0
    for (const name of adopts ? parents : [table, ...parents])
      first = Math.max(first, (await findRetired(this.#cluster, this.#layout.tables.get(name))).length)
    return all.slice(first)
  }

  #hasReached({ seq, change }: Entry, shard: Shard): Promise<boolean> {
    const { control } = this.#cluster.sources[shard.source]!
    return control.use((session) => isApplied(session, seq, change, shard))
  }

  /** Applies a schema change to each shard that lacks it. `untyped` is the statement as the application built it. */
  async execute(connection: Connection, node: Node, untyped: Node = node): Promise<void> {
    const entries = await this.entries()
    const change = await this.#compile(node, entries)
    const migration = this.migrations.get(connection)
    const access = accessOf(change)

    const isLocal =
      change.table !== undefined && change.table !== EVERY_SOURCE && !this.#layout.tables.has(change.table)
    if (isLocal && (connection.transaction || !migration)) {
      const statement = statementOf(change.sql)
      return void (await connection.use(
        0,
        access,
        (session) => createUnlessExists(session, node, () => statement) ?? session.query(statement),
      ))
    }

    if (connection.transaction)
      throw dalError(
        'DAL_UNSUPPORTED',
        `a schema change of ${access.writes} is not atomic across shards; run it outside the transaction`,
      )
    const texts = [change.sql, this.#cluster.engine.compile(untyped, { asReleased: true }).sql]
    const isSame = (entry: Entry): boolean => texts.includes(entry.change.sql)
    if (!migration && (await this.#isCreated(connection, node, change, entries, entries.findLast(isSame))))
      return

    await connection.use(0, access, async (session) => {
      await session.setMigrationLock!(true, 'change')
      try {
        // `fenbu dal extend` holds this lock too, and may have ended since the last check of the layout.
        await this.#guard.readPeriods([this.#layout.tables.get(change.table ?? '')])
        await this.#apply(connection, node, change, isSame, migration)
      } finally {
        await session.setMigrationLock!(false, 'change')
      }
    })

    // Other processes cannot tell such a change from a result. After this time they check the schema before a statement.
    const earlier = entries.flatMap((entry) =>
      entry.change.table === change.table ? [entry.change.sql] : [],
    )
    if (!isLocal && redefines(node, change.sql, earlier)) await sleep(nodeTimers, SCHEMA_CHECK_MS)
  }

  /** Runs `record`, with which the migrator records a migration, in one transaction with the end of its changes. */
  async completeMigration<Result>(
    session: Session,
    migration: MigrationRun,
    record: () => Promise<Result>,
  ): Promise<Result> {
    const { unreached } = migration
    for (const seq of unreached)
      await run(session, raw`update fenbu_ddl set state = 'done' where seq = ${value(seq)}`)
    if (unreached.length > 0)
      throw dalError(
        'DAL_DDL_INCOMPLETE',
        `the migration skipped a change whose effect row ${unreached[0]} of fenbu_ddl had replaced, but it no longer contains that statement; run it again`,
      )
    return session.atomically(async () => {
      await migration.writes.forget(session)
      if (await tableExists(session, 'fenbu_ddl'))
        await runUnindexed(session, raw`update fenbu_ddl set state = 'done' where state = 'applied'`)
      return record()
    })
  }

  async #compile(node: Node, entries: readonly Entry[]): Promise<Change> {
    const owner = await this.#ownerOfPart(node, entries)
    const isRaw = ast.is(node, 'RawNode')
    const { table, suffixed, index, references } = isRaw
      ? planRawDdl(node, this.#layout, this.#cluster.engine.name as Flavor, owner)
      : planDdl(node, this.#layout, () => owner)

    const options = { sharded: this.#sharded, suffixed: { table: table?.name ?? '', nodes: suffixed } }
    const { sql, holes, parameters } = this.#cluster.engine.compile(node, options)
    if (parameters.length > 0)
      throw dalError(
        'DAL_UNSUPPORTED',
        `a schema change of ${table?.name ?? 'the schema'} has parameters; write them with sql.lit()`,
      )
    return { sql, holes, table: table?.name ?? (isRaw ? EVERY_SOURCE : undefined), index, references }
  }

  /** The table of a statement that names only an index or a trigger. */
  async #ownerOfPart(node: Node, entries: readonly Entry[]): Promise<string | undefined> {
    const part = partWithoutTable(node)
    if (!part) return undefined

    // A run that is resumed may have removed the part from the catalogs already.
    const { sql } = this.#cluster.engine.compile(node)
    const resumed = entries.findLast(({ state, change }) => state !== 'done' && change.sql === sql)
    return (await ownerOf(this.#cluster, this.#layout, part)) ?? resumed?.change.table
  }

  async #withActualNames(node: Node, change: Change, shards: readonly Shard[]): Promise<Change> {
    const { table = '' } = change
    const [existing] = ast.nodesOf(node).flatMap((each) => existingNameOf(each) ?? [])
    const name = (existing ?? partWithoutTable(node))?.name
    if (!name || !this.#sharded.has(table)) return change

    const mayBeMissing = ast.is(node, 'DropIndexNode') && node.ifExists === true
    const holes = await holesForName(this.#cluster, change, table, shards, {
      name,
      mayBeMissing,
    })
    return { ...change, holes }
  }

  async #filledColumn(node: Node, { table = '' }: Change): Promise<string | undefined> {
    const { engine, sources } = this.#cluster
    const isCopied = this.#layout.tables.get(table)?.type === 'broadcast' && sources.length > 1
    const filled = isCopied ? filledColumnsOf(node) : []
    if (filled.length === 0) return undefined
    const columns = await sources[0]!.control.use((session) => engine.sharding!.columnsOf(session, table))
    return filled.find(({ name, ifNotExists }) => !ifNotExists || !columns.some((each) => each.name === name))
      ?.name
  }

  /** True for a repeated `create … if not exists` that has nothing to do. It needs no lock and no entry. `last` is its latest one. */
  async #isCreated(
    connection: Connection,
    node: Node,
    change: Change,
    entries: readonly Entry[],
    last: Entry | undefined,
  ): Promise<boolean> {
    if (!('ifNotExists' in node && node.ifNotExists) || !last || last.state === 'started') return false
    const targets = targetsOf(node, change.table)
    const { part } = targets[change.index === undefined ? 0 : 1]!
    for (const shard of await this.#shardsToChange(change, entries)) {
      const now = await connection.use(shard.source, {}, (session) => readSnapshot(session, targets, shard))
      if (!(part in Object.values(now)[0]!)) return false
    }
    return true
  }

  /** Runs under the lock for changes, so an entry that is `started` belongs to no running process of this version. */
  async #apply(
    connection: Connection,
    node: Node,
    compiled: Change,
    isSame: (entry: Entry) => boolean,
    migration: MigrationRun | undefined,
  ): Promise<void> {
    const entries = await this.entries()
    const use = <Result>({ source }: Shard, action: (session: Session) => Promise<Result>): Promise<Result> =>
      connection.use(source, accessOf(compiled), action)
    const shards = await this.#shardsToChange(compiled, entries)
    const targets = targetsOf(node, compiled.table)
    const open = entries.filter(
      ({ seq, state }) =>
        state === 'started' || (state === 'applied' && migration && !migration.seen.has(seq)),
    )

    let resumed = open.find(isSame)
    if (resumed?.state === 'applied' && migration) {
      const later = open.slice(open.indexOf(resumed) + 1)
      // The effect of raw SQL is not known, so it counts as undone together with an earlier change of its table.
      const isLost = ast.is(node, 'RawNode') && migration.rebuilt.has(compiled.table)
      const undone: Shard[] = []
      for (const shard of shards) {
        const now = await use(shard, (session) => readSnapshot(session, targets, shard))
        if (isLost || !migration.maySkip(resumed, later, targets, now)) undone.push(shard)
      }
      if (undone.length === 0) return void migration.seen.add(resumed.seq)
      migration.rebuilt.add(compiled.table)

      // A rebalance replays the entries in their order, so a change that a later entry has undone needs a new one.
      const { seq } = resumed
      const isLast = entries.every(
        (entry) => entry.seq <= seq || entry.change.table !== compiled.table || open.includes(entry),
      )
      if (isLast || undone.length < shards.length)
        for (const shard of undone)
          await use(shard, (session) =>
            run(session, raw`delete from fenbu_step where step = ${value(stepOf(seq, shard))}`),
          )
      else {
        await this.#inFirstSource(raw`update fenbu_ddl set state = 'done' where seq = ${value(seq)}`)
        resumed = undefined
      }
    }

    const unfinished = open.find((entry) => entry.state === 'started' && entry !== resumed)
    if (unfinished && resumed?.state !== 'applied') await this.#discard(unfinished)
    if (!resumed && ast.is(node, 'RawNode') && shards.length > 1) {
      for (const shard of shards)
        await use(shard, (session) => checkChangedTable(session, renderChange(compiled, shard)))
    }

    // A change that has reached some shards keeps its SQL, so that all end equal. Its names can no longer be looked up.
    const change = resumed?.change ?? {
      ...(await this.#withActualNames(node, compiled, shards)),
      fills: await this.#filledColumn(node, compiled),
    }
    const seq = resumed?.seq ?? (await this.#append(change, entries))
    migration?.seen.add(seq)
    if (ast.is(node, 'CreateTableNode')) migration?.rebuilt.add(change.table)

    // Processes take the range of a key from the first actual table that answers, so that one must be widened last.
    const ordered = changesIntegerKey(this.#layout.tables.get(change.table ?? ''), node)
      ? shards.toSorted((a, b) => a.source - b.source).reverse()
      : shards
    try {
      for (const shard of ordered) await use(shard, (session) => applyChange(session, seq, change, shard))
    } catch (cause) {
      const entry: Entry = { seq, state: 'started', change }
      if (
        await this.#discard(entry).then(
          () => true,
          () => false,
        )
      )
        throw cause
      throw incomplete(entry, `: ${shownError(cause)}`, cause)
    }

    const after =
      migration && (await use(shards[0]!, (session) => readSnapshot(session, targets, shards[0]!)))
    const state = migration ? 'applied' : 'done'
    const entry = entryOf({ ...change, after })
    await this.#inFirstSource(
      raw`update fenbu_ddl set state = ${value(state)}, entry = ${value(entry)} where seq = ${value(seq)}`,
    )
  }

  async #append(change: Change, entries: readonly Entry[]): Promise<number> {
    const seq = nextSeq(entries)
    await this.#inFirstSource(
      raw`insert into fenbu_ddl values (${value(seq)}, 'started', ${value(entryOf(change))})`,
    )
    return seq
  }

  /** Forgets a started change that has reached no shard. Fails if it has reached one. */
  async #discard(entry: Entry): Promise<void> {
    for (const shard of this.#shardsOf(entry.change))
      if (await this.#hasReached(entry, shard)) throw incomplete(entry, '')
    await this.#inFirstSource(raw`delete from fenbu_ddl where seq = ${value(entry.seq)}`)
  }

  async #inFirstSource(node: RawNode): Promise<void> {
    await this.#cluster.sources[0]!.control.use(async (session) => {
      await createOwnTable(session, 'fenbu_ddl')
      await run(session, node)
    })
  }
}

function accessOf(change: Change): Access {
  return { writes: subjectOf(change), isSticky: true }
}

function subjectOf({ table = EVERY_SOURCE }: Change): string {
  return table === EVERY_SOURCE ? 'the schema' : table
}

export async function readEntries(session: Session): Promise<Entry[]> {
  if (!(await tableExists(session, 'fenbu_ddl'))) return []
  const { rows } = await session.query(statementOf('select seq, state, entry from fenbu_ddl order by seq'))
  return rows.map(([seq, state, text]) => {
    const { version = 1, ...change } = JSON.parse(text as string) as Change & { version?: number }
    if (version > ENTRY_VERSION)
      throw mismatch(
        `row ${seq} of fenbu_ddl has version ${version}, and this fenbu reads up to version ${ENTRY_VERSION}; upgrade fenbu`,
      )
    return { seq: Number(seq), state: state as State, change }
  })
}

/** Time as a lower bound keeps a new entry from inheriting the steps of one that was deleted by hand. */
function nextSeq(entries: readonly Entry[]): number {
  return Math.max(Date.now(), (entries.at(-1)?.seq ?? 0) + 1)
}

function entryOf(change: Change): string {
  return JSON.stringify({ version: ENTRY_VERSION, ...change })
}

export function renderChange(change: Change, { suffix }: Shard): Statement {
  return render({ ...change, parameters: [] }, () => suffix)
}

/**
 * Applies a change to one actual table unless that was done. The step is recorded in the same transaction. MySQL commits DDL
 * by itself, so there the table's definition is recorded first, and a different definition later proves the change.
 */
export async function applyChange(
  session: Session,
  seq: number,
  change: Change,
  shard: Shard,
): Promise<void> {
  await createSteps(session)
  const step = stepOf(seq, shard)
  const isDone = await isApplied(session, seq, change, shard)
  const send = (): Promise<unknown> => session.query(renderChange(change, shard))
  const apply = () =>
    change.fills === undefined ? send() : whileEmpty(session, change.table!, change.fills, send)

  if (rulesOf(session.engine.name).commitsDdl) {
    if (!isDone) {
      const before = await definitionOf(session, change, shard)
      await run(session, raw`replace into fenbu_step values (${value(step)}, ${value(before)})`)
      try {
        await apply()
      } catch (error) {
        // Otherwise a repair of the table by hand would later count as the change. A lost connection leaves the step.
        if ((await definitionOf(session, change, shard).catch(() => undefined)) === before)
          await run(session, raw`delete from fenbu_step where step = ${value(step)}`)
        throw error
      }
    }
    await run(session, raw`update fenbu_step set state = 'done' where step = ${value(step)}`)
  } else if (!isDone)
    await session
      .atomically(async () => {
        await markDone(session, step)
        await apply()
      })
      .catch(async (error) => {
        if (!needsPgAutocommit(error)) throw error

        // PostgreSQL refuses `create index concurrently` in a transaction, so its step can only be recorded afterwards.
        await dropInvalidIndex(session, renderChange(change, shard).sql)
        await apply()
        await markDone(session, step)
      })
}

async function isApplied(session: Session, seq: number, change: Change, shard: Shard): Promise<boolean> {
  const state = await stateOfStep(session, stepOf(seq, shard))
  if (state === undefined || state === 'done') return state === 'done'
  const definition = await definitionOf(session, change, shard)
  // A stored step may belong to a failed CREATE, and the table that was in its way may have been dropped since.
  return definition !== state && !(definition === 'absent' && change.sql.startsWith('create'))
}

export function createSteps(session: Session): Promise<void> {
  return createOwnTable(session, 'fenbu_step')
}

export async function stateOfStep(session: Session, step: string): Promise<string | undefined> {
  if (!(await tableExists(session, 'fenbu_step'))) return undefined
  return (await run(session, raw`select state from fenbu_step where step = ${value(step)}`)).rows[0]?.[0] as
    | string
    | undefined
}

export async function markDone(session: Session, step: string): Promise<void> {
  await run(session, raw`insert into fenbu_step values (${value(step)}, 'done')`)
}

export function stepOf(seq: number, { suffix }: Shard): string {
  return `ddl/${seq}/${suffix}`
}

async function definitionOf(session: Session, { table = '' }: Change, shard: Shard): Promise<string> {
  const name = actualName(table, shard)
  if (!(await tableExists(session, name))) return 'absent'
  const { rows } = await session.query(statementOf(`show create table ${quoted('mysql', name)}`))
  return createHash('sha256')
    .update(String(rows[0]![1]).replace(/ AUTO_INCREMENT=\d+/, ''))
    .digest('hex')
}

export function incomplete({ seq, change }: Entry, reason: string, cause?: unknown): Error {
  const message = `only some shards of ${subjectOf(change)} have the change "${change.sql}"${reason}; run it again to resume, or undo it by hand and delete row ${seq} of fenbu_ddl`
  return dalError('DAL_DDL_INCOMPLETE', message, cause === undefined ? {} : { cause })
}
