import { NOW_MS } from '../clock.ts'
import { standardTables } from './standard.ts'
import type { TableSql } from './table-sql.ts'

export const sqliteTables: TableSql = standardTables({
  dialect: 'sqlite',
  nowMs: NOW_MS.sqlite,
  // With a single writer there are no locked rows to skip.
  free: '',
  // With statistics of a few rows, the planner would rather scan than look up the list. The range bounds that scan.
  isAmong: (source, column) =>
    `rowid in (select rowid from ${source}) and ${column} <= (select max(${column}) from (select ${column} from ${source}))`,
  exists: async (session, name) =>
    (await session.query('select name from sqlite_schema where name = $1', [name])).length > 0,
})
