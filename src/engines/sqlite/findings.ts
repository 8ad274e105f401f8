import { type Finding, found } from '../finding.ts'
import type { SqliteConnection } from './sqlite.ts'

/** SQLite runs triggers again when their effects are already written down, and lets nobody watch virtual tables. */
const OBSTACLES = `select 'the trigger ' || name as name from sqlite_schema where type = 'trigger' and name not like 'fenbu_guard_%'
union all select 'the virtual table ' || name from pragma_table_list where schema = 'main' and type = 'virtual'`

/** What a file has that keeps it from taking part in transactions with other databases. */
export function sqliteObstacles(connection: SqliteConnection): readonly string[] {
  return connection.query<{ name: string }>(OBSTACLES).rows.map(({ name }) => name)
}

export function sqliteFindings(connection: SqliteConnection): readonly Finding[] {
  const obstacles = sqliteObstacles(connection)
  return found([
    {
      is: obstacles.length > 0,
      severity: 'unfit',
      what: `it has ${obstacles.join(', ')}, so it cannot commit together with other databases`,
      todo: 'keep triggers and virtual tables in a file of their own',
    },
  ])
}
