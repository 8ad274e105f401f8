// Helpers for the tables in which this module keeps its own state.
import type { RawNode, ValueNode } from 'kysely'
import { missingTable } from '../../../sql/shared.ts'
import { statementOf } from '../../compile/template.ts'
import { createOwnTableSql, OWN_TABLES, type OwnTable, rulesOf } from '../../core/index.ts'
import type { RawResult } from '../../engines/raw-result.ts'
import { quoted, type Session } from '../../engines/session.ts'

/** Runs the result of `ast.raw`, whose parameters must all be values. */
export function run(session: Session, { sqlFragments, parameters }: RawNode): Promise<RawResult> {
  const isNumbered = rulesOf(session.engine.name).usesDollarParameters
  return session.query({
    sql: sqlFragments.reduce((text, fragment, at) => `${text}${isNumbered ? `$${at}` : '?'}${fragment}`),
    parameters: parameters.map((node) => (node as ValueNode).value),
  })
}

/** Runs an update or delete that may not use an index. `sql_safe_updates` stays in force for the application's statements. */
export async function runUnindexed(session: Session, node: RawNode): Promise<void> {
  const isChecked =
    rulesOf(session.engine.name).hasSafeUpdates &&
    Number(await session.scalar('select @@sql_safe_updates + 0')) === 1
  if (isChecked) await session.query(statementOf('set sql_safe_updates = 0'))
  try {
    await run(session, node)
  } finally {
    if (isChecked)
      await session.query(statementOf('set sql_safe_updates = 1')).catch(() => (session.isLost = true))
  }
}

export async function tableExists(session: Session, table: string): Promise<boolean> {
  return (await session.scalar(rulesOf(session.engine.name).tableExistsSql, table)) !== undefined
}

/** Undefined for a missing table. */
export async function rowCountOf(session: Session, table: string): Promise<number | undefined> {
  if (!(await tableExists(session, table))) return undefined
  return Number(await session.scalar(`select count(*) from ${quoted(session.engine.name, table)}`))
}

/** Fails with `ENGINE_TABLE_MISSING` unless the source has all of these tables, so that none will be created. */
export async function checkOwnTables(session: Session): Promise<void> {
  for (const table of OWN_TABLES) if (!(await tableExists(session, table))) throw missingTable(table, 'dal')
}

export async function createOwnTable(session: Session, table: OwnTable): Promise<void> {
  if (await tableExists(session, table)) return
  await session.query(statementOf(createOwnTableSql(session.engine.name, table))).catch(async (error) => {
    // On PostgreSQL, one of two processes that create it at the same time fails.
    if (!(await tableExists(session, table))) throw error
  })
}
