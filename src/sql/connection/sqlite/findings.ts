import { type Finding, found } from '../../../platform/engines/index.ts'
import type { SqliteConnection } from './sqlite.ts'

/** Replaying recorded changes would fire triggers a second time, and changes to virtual tables cannot be recorded. */
const OBSTACLES = `select 'the trigger ' || name as name from sqlite_schema where type = 'trigger' and name not like 'fenbu_guard_%'
union all select 'the virtual table ' || name from pragma_table_list where schema = 'main' and type = 'virtual'`

/** Lists the objects that prevent a file from taking part in distributed transactions. */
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
