import { type TableDatabase, withSession } from '../table-database.ts'
import { missingTable, type TableDefinition, upgradeSql } from './definitions.ts'
import { tableIn } from './table-names.ts'

const COLUMNS = {
  postgres: 'select attname::text as name from pg_attribute where attrelid = to_regclass($1)',
  mysql: `select concat(column_name) as name from information_schema.columns
where table_schema = database() and table_name = substring_index($1, '.', -1)`,
  sqlite: 'select name from pragma_table_info($1)',
}

/** Creates the missing tables and adds the missing columns, or fails. `module` is the name in `fenbu schema`. */
export function ensureTables(
  database: TableDatabase,
  module: string,
  tables: readonly TableDefinition[],
): Promise<void> {
  const { dialect } = database.dialect.tables!
  return withSession(database, async (session) => {
    for (const { name, create, upgrades = [] } of tables) {
      const table = tableIn(database, name)
      const rows = await session.query<{ name: string }>(COLUMNS[dialect], [table])
      const present = rows.map((row) => row.name)
      const statements =
        rows.length === 0
          ? create.map((text) => text.replace(` ${name} (`, () => ` ${table} (`))
          : upgradeSql(table, upgrades, present)
      if (statements.length > 0 && database.createsTables === false) throw missingTable(table, module)
      for (const text of statements) await session.query(text)
    }
  })
}
