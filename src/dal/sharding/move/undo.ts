import { statementOf } from '../../compile/template.ts'
import { actualName, ast } from '../../core/index.ts'
import { quoted, type Session } from '../../engines/session.ts'
import { type Entry, stepOf } from '../ddl-journal.ts'
import { type LayoutRecord, PLAIN_VERSION, readRecord, writeRecord } from '../layout-record.ts'
import { run, tableExists } from '../own-tables.ts'
import { runAll, textRows } from './engine.ts'
import type { MoveSources } from './sources.ts'
import { MoveSteps, shardsIn, without } from './steps.ts'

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
      await discardCopies(session, source, record, entries)
      await sources.engine.unfence(session)
      if (source >= record.sources.length) await runAll(session, ['delete from fenbu_layout'])
      else await writeRecord(session, record, { ...record, state: 'ready', target: undefined })
    })
}

/** Drops the tables that the rebalance created, and empties those that it only filled. */
async function discardCopies(
  session: Session,
  source: number,
  record: LayoutRecord,
  entries: readonly Entry[],
): Promise<void> {
  if (!(await tableExists(session, 'fenbu_step'))) return
  const states = new Map(
    (await textRows(session, 'select step, state from fenbu_step')) as [string, string][],
  )
  const [target, created, filled] = [record.target!, [] as string[], [] as string[]]
  const steps = new MoveSteps(record, target)
  const replayed = []
  for (const table of Object.keys(record.tables)) {
    const old = shardsIn(record, table)
    for (const shard of without(shardsIn(target, table), old)) {
      if (shard.source !== source) continue
      const changes = entries.flatMap(({ seq, change }) =>
        change.table === table ? [stepOf(seq, shard)] : [],
      )
      replayed.push(...changes.filter((step) => states.has(step)))
      if (!(await tableExists(session, actualName(table, shard)))) continue
      // Release cb9c403 created the tables by replaying their schema changes.
      const isReplayed =
        !target.run && changes.some((step) => /^(?:done|absent)$/.test(states.get(step) ?? ''))
      if (isReplayed || states.has(steps.nameOf(table, 'create', shard)))
        created.push(actualName(table, shard))
      else if (old.some((from) => states.has(steps.nameOf(table, from, shard))))
        filled.push(actualName(table, shard))
    }
  }
  await onTables(session, 'drop', created)
  // In a plain layout, tables that were not filled may refer to these, and the application may have set their counters.
  await (record.version === PLAIN_VERSION ? deleteRows(session, filled) : onTables(session, 'empty', filled))
  for (const step of replayed)
    await run(session, ast.raw`delete from fenbu_step where step = ${ast.value(step)}`)
  await forgetMoveSteps(session)
}

/** PostgreSQL checks foreign keys at the end of a statement. */
function deleteRows(session: Session, tables: readonly string[]): Promise<void> {
  const deletes = tables.map((table) => `delete from ${quoted(session.engine.name, table)}`)
  if (session.engine.name !== 'postgres' || deletes.length === 0) return runAll(session, deletes)
  return runAll(session, [`with ${deletes.map((sql, at) => `fenbu_${at} as (${sql})`).join(', ')} select`])
}

export async function forgetMoveSteps(session: Session): Promise<void> {
  await session.query(statementOf(`delete from fenbu_step where step like 'move/%'`))
}

/** PostgreSQL needs one statement for tables that refer to each other. On the other engines, foreign keys are switched off. */
export function onTables(
  session: Session,
  action: 'drop' | 'empty',
  tables: readonly string[],
): Promise<void> {
  const { name: engine } = session.engine
  const verb =
    action === 'drop' ? 'drop table if exists' : engine === 'sqlite' ? 'delete from' : 'truncate table'
  const names = tables.map((table) => quoted(engine, table))
  const lists = engine === 'postgres' && names.length > 0 ? [names.join(', ')] : names
  return runAll(
    session,
    lists.map((list) => `${verb} ${list}`),
  )
}
