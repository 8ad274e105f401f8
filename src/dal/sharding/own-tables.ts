// Helpers for the tables in which this module keeps its own state.
import { statementOf } from '../compile/template.ts'
import type { Node } from '../core/index.ts'
import type { RawResult } from '../engines/engine.ts'
import { quoted, type Session } from '../engines/session.ts'

export function run(session: Session, node: Node): Promise<RawResult> {
  return session.query(session.engine.compile(node))
}

export async function tableExists(session: Session, table: string): Promise<boolean> {
  const { name } = session.engine
  if (name === 'postgres')
    return (await session.scalar('select to_regclass($1)', quoted(name, table))) !== null
  const sql =
    name === 'mysql'
      ? 'select 1 from information_schema.tables where table_schema = database() and table_name = ?'
      : 'select 1 from sqlite_schema where name = ?'
  return (await session.scalar(sql, table)) !== undefined
}

/** `TEXT` in the columns stands for text of any length. */
export async function createOwnTable(session: Session, table: string, columns: string): Promise<void> {
  if (await tableExists(session, table)) return
  const text = session.engine.name === 'mysql' ? 'longtext character set utf8mb4 collate utf8mb4_bin' : 'text'
  await session
    .query(statementOf(`create table if not exists ${table} (${columns.replaceAll('TEXT', text)})`))
    .catch(async (error) => {
      // On PostgreSQL, one of two processes that create it at the same time fails.
      if (!(await tableExists(session, table))) throw error
    })
}
