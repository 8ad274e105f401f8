// Schema changes on all shards. `fenbu_ddl` in the first source lists them, and `fenbu_step` in each source lists the actual
// tables to which each was applied: docs/internals/dal.md.
import { createHash } from 'node:crypto'
import { shownError } from '../../base/index.ts'
import { render, type Statement, statementOf, type Template } from '../compile/template.ts'
import { actualName, ast, dalError, type Layout, type Node, planDdl, type Shard } from '../core/index.ts'
import { quoted, type Session } from '../engines/session.ts'
import type { Cluster } from '../runtime/cluster.ts'
import type { Connection } from '../runtime/connection.ts'
import { createOwnTable, run, runUnindexed, tableExists } from './own-tables.ts'

const { raw, value } = ast

/** A schema change on a logical table. */
export interface Change extends Pick<Template, 'sql' | 'holes'> {
  /** Undefined for a schema or type. */
  readonly table?: string | undefined
  readonly index?: string | undefined
  readonly references: readonly string[]
}

/** `applied`: it is on all shards, but its migration is not recorded yet, so a rerun of that migration skips it. */
type State = 'started' | 'applied' | 'done'

export interface Entry {
  readonly seq: number
  readonly state: State
  readonly change: Change
}

/** The state of Kysely's migrator on one connection. */
interface Migration {
  /** The migrator's own table: the first one that it reads. */
  table?: string | undefined
  /** The entries that this run has executed or skipped. */
  readonly seen: Set<number>
}

export class DdlJournal {
  readonly #cluster: Cluster
  readonly #layout: Layout
  readonly #sharded: ReadonlySet<string>
  readonly migrations: WeakMap<Connection, Migration> = new WeakMap()

  constructor(cluster: Cluster, layout: Layout, sharded: ReadonlySet<string>) {
    this.#cluster = cluster
    this.#layout = layout
    this.#sharded = sharded
  }

  async entries(): Promise<Entry[]> {
    return this.#cluster.sources[0]!.control.use(readEntries)
  }

  /** The change that a statement makes. `entries` identify the table of an index. */
  changeOf(node: Node, entries: readonly Entry[]): Change {
    const tableOfIndex = (name: string) =>
      entries.findLast(({ change }) => change.index === name)?.change.table
    const { table, suffixed, index, references } = planDdl(node, this.#layout, tableOfIndex)
    const options = { sharded: this.#sharded, suffixed: { table: table?.name ?? '', nodes: suffixed } }
    const { sql, holes, parameters } = this.#cluster.engine.compile(node, options)
    if (parameters.length > 0)
      throw dalError(
        'DAL_UNSUPPORTED',
        `a schema change of ${table?.name} has parameters; write them with sql.lit()`,
      )
    return { sql, holes, table: table?.name, index, references }
  }

  shardsOf({ table }: Change): readonly Shard[] {
    if (table === undefined) return this.#layout.shardsOf({ type: 'broadcast', name: '' })
    return this.#layout.shardsOf(
      this.#layout.tables.get(table) ?? { type: 'unsharded', name: table, source: 0 },
    )
  }

  /** Applies a schema change to each shard that lacks it. */
  async execute(connection: Connection, node: Node): Promise<void> {
    const entries = await this.entries()
    const change = this.changeOf(node, entries)
    const shards = this.shardsOf(change)
    const migration = this.migrations.get(connection)
    const access = { writes: change.table ?? 'the schema', isSticky: true }
    const isLocal = change.table !== undefined && !this.#layout.tables.has(change.table)
    if (isLocal && (connection.transaction || !migration))
      return void (await connection.use(0, access, (session) => session.query(statementOf(change.sql))))
    if (connection.transaction)
      throw dalError(
        'DAL_UNSUPPORTED',
        `a schema change of ${access.writes} is not atomic across shards; run it outside the transaction`,
      )
    const open = entries.filter(
      ({ seq, state }) =>
        state === 'started' || (state === 'applied' && migration && !migration.seen.has(seq)),
    )
    const resumed = open.find((entry) => entry.change.sql === change.sql)
    const unfinished = open.find((entry) => entry.state === 'started' && entry !== resumed)
    if (unfinished && resumed?.state !== 'applied') await this.#discard(unfinished)
    const seq = resumed?.seq ?? (await this.#append(change, entries))
    migration?.seen.add(seq)
    try {
      for (const shard of shards)
        await connection.use(shard.source, access, (session) => applyChange(session, seq, change, shard))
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
    await this.#inFirstSource(
      raw`update fenbu_ddl set state = ${value(migration ? 'applied' : 'done')} where seq = ${value(seq)}`,
    )
  }

  /** Runs in the transaction in which the migrator records a migration. */
  async completeMigration(session: Session): Promise<void> {
    if (await tableExists(session, 'fenbu_ddl'))
      await runUnindexed(session, raw`update fenbu_ddl set state = 'done' where state = 'applied'`)
  }

  async #append(change: Change, entries: readonly Entry[]): Promise<number> {
    // Time as a lower bound keeps a new entry from inheriting the steps of one that was deleted by hand.
    const seq = Math.max(Date.now(), (entries.at(-1)?.seq ?? 0) + 1)
    await this.#inFirstSource(
      raw`insert into fenbu_ddl values (${value(seq)}, 'started', ${value(JSON.stringify(change))})`,
    )
    return seq
  }

  /** Forgets a started change that has reached no shard. Fails if it has reached one. */
  async #discard(entry: Entry): Promise<void> {
    for (const shard of this.shardsOf(entry.change)) {
      const { control } = this.#cluster.sources[shard.source]!
      if (await control.use((session) => isApplied(session, entry.seq, entry.change, shard)))
        throw incomplete(entry, '')
    }
    await this.#inFirstSource(raw`delete from fenbu_ddl where seq = ${value(entry.seq)}`)
  }

  async #inFirstSource(node: Node): Promise<void> {
    await this.#cluster.sources[0]!.control.use(async (session) => {
      await createOwnTable(session, 'fenbu_ddl')
      await run(session, node)
    })
  }
}

export async function readEntries(session: Session): Promise<Entry[]> {
  if (!(await tableExists(session, 'fenbu_ddl'))) return []
  const { rows } = await session.query(statementOf('select seq, state, entry from fenbu_ddl order by seq'))
  return rows.map(([seq, state, text]) => ({
    seq: Number(seq),
    state: state as State,
    change: JSON.parse(text as string),
  }))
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
  if (session.engine.name === 'mysql') {
    if (!isDone) {
      await run(
        session,
        raw`replace into fenbu_step values (${value(step)}, ${value(await definitionOf(session, change, shard))})`,
      )
      await session.query(renderChange(change, shard))
    }
    await run(session, raw`update fenbu_step set state = 'done' where step = ${value(step)}`)
  } else if (!isDone)
    await session.atomically(async () => {
      await markDone(session, step)
      await session.query(renderChange(change, shard))
    })
}

async function isApplied(session: Session, seq: number, change: Change, shard: Shard): Promise<boolean> {
  const state = await stateOfStep(session, stepOf(seq, shard))
  return state !== undefined && (state === 'done' || state !== (await definitionOf(session, change, shard)))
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
  const message = `only some shards of ${change.table ?? 'the schema'} have the change "${change.sql}"${reason}; run it again to resume, or undo it by hand and delete row ${seq} of fenbu_ddl`
  return dalError('DAL_DDL_INCOMPLETE', message, cause === undefined ? {} : { cause })
}
