import { statementOf } from '../../../compile/template.ts'
import { actualName, ast } from '../../../core/index.ts'
import { quoted, type Session } from '../../../engines/session.ts'
import { type Entry, stepOf } from '../../ddl/ddl-journal.ts'
import { type LayoutRecord, PLAIN_VERSION, readRecord, writeRecord } from '../../layout/layout-record.ts'
import { run, tableExists } from '../../layout/own-tables.ts'
import { runAll, textRows } from './engine.ts'
import { dropCreatedIndexes, prepareLookup } from './indexes.ts'
import type { MoveSources } from './sources.ts'
import { MoveSteps, oldLayoutOf, shardsIn, shardsOfEntry, without } from './steps.ts'

/**
 * Returns the sources whose record is `copying` to the old layout. Each is undone according to its own record, and the first
 * one last, so that a run after a crash finds what is left. It writes only where there is something to undo, because another
 * process may hold the write lock of an SQLite file.
 */
export async function undoMove(sources: MoveSources, entries: readonly Entry[]): Promise<void> {
  await sources.write(0, async (session) => {
    const record = await readRecord(session)
    if (record?.state === 'copying' && record.target!.run === 'forward')
      await writeRecord(session, record, { ...record, target: { ...record.target!, run: 'backward' } })
  })

  for (const source of [...sources.names.keys()].reverse())
    await sources.write(source, async (session) => {
      const record = await readRecord(session)
      if (record?.state !== 'copying') return
      await discardCopies(sources, session, source, record, entries)
      await sources.engine.unfence(session)
      if (source >= record.sources.length) await runAll(session, ['delete from fenbu_layout'])
      else await writeRecord(session, record, { ...record, state: 'ready', target: undefined })
    })
}

/** Drops the tables that the rebalance created, and empties those that it only filled. */
async function discardCopies(
  sources: MoveSources,
  session: Session,
  source: number,
  record: LayoutRecord,
  entries: readonly Entry[],
): Promise<void> {
  if (!(await tableExists(session, 'fenbu_step'))) return
  const states = new Map(
    (await textRows(session, 'select step, state from fenbu_step')) as [string, string][],
  )
  const target = record.target!
  const created: string[] = []
  const filled: string[] = []
  const oldLayout = oldLayoutOf(record, target)
  const steps = new MoveSteps(oldLayout, target)
  const replayed = []

  for (const table of Object.keys(oldLayout.tables)) {
    const old = shardsIn(oldLayout, table)
    for (const shard of without(shardsOfEntry(target, table), old)) {
      if (shard.source !== source) continue
      const changes = entries.flatMap(({ seq, change }) =>
        change.table === table ? [stepOf(seq, shard)] : [],
      )
      replayed.push(...changes.filter((step) => states.has(step)))
      if (!(await tableExists(session, actualName(table, shard)))) continue

      // A rebalance whose target has no `run` created the tables by replaying their schema changes.
      const isReplayed =
        !target.run && changes.some((step) => /^(?:done|absent)$/.test(states.get(step) ?? ''))
      if (isReplayed || states.has(steps.nameOf(table, 'create', shard)))
        created.push(actualName(table, shard))
      else if (old.some((from) => states.has(steps.nameOf(table, from, shard))))
        filled.push(actualName(table, shard))
    }
  }

  await onTables(sources, session, 'drop table if exists', created)
  // In a plain layout, tables that were not filled may refer to these, and the application may have set their counters.
  if (record.version === PLAIN_VERSION) await deleteRows(sources, session, filled)
  else await onTables(sources, session, sources.engine.emptySql, filled)

  for (const step of replayed)
    await run(session, ast.raw`delete from fenbu_step where step = ${ast.value(step)}`)
  await forgetMoveSteps(session)
}

async function deleteRows(sources: MoveSources, session: Session, tables: readonly string[]): Promise<void> {
  const deletes = tables.map((table) => `delete from ${quoted(sources.flavor, table)}`)
  if (!sources.engine.alwaysChecksForeignKeys || deletes.length === 0) return runAll(session, deletes)

  // The children of each deleted row are looked up, also if the same statement deletes them.
  for (const key of await sources.engine.foreignKeys(session))
    if (tables.includes(key.table) && tables.includes(key.parent)) await prepareLookup(sources, session, key)

  // One statement, so that the order of the tables does not matter. A deferred check would block `drop index`.
  await runAll(session, [
    'set constraints all immediate',
    `with ${deletes.map((sql, at) => `fenbu_${at} as (${sql})`).join(', ')} select`,
  ])
  await dropCreatedIndexes(sources, session, tables)
}

export async function forgetMoveSteps(session: Session): Promise<void> {
  await session.query(statementOf(`delete from fenbu_step where step like 'move/%'`))
}

/** Runs a statement that ends in the name of a table. Where foreign keys are checked, tables that refer to each other need one statement. */
export function onTables(
  { engine, flavor }: MoveSources,
  session: Session,
  statement: string,
  tables: readonly string[],
): Promise<void> {
  const names = tables.map((table) => quoted(flavor, table))
  const lists = engine.alwaysChecksForeignKeys && names.length > 0 ? [names.join(', ')] : names
  return runAll(
    session,
    lists.map((list) => `${statement} ${list}`),
  )
}
