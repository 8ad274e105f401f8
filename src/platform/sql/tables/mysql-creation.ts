import { commandHint } from '../../base/internal.ts'
import { classifySqlError, engineError, isDeniedObject, type MysqlEngine } from '../../engines/index.ts'
import { missingTable, type TableDefinition } from './definitions.ts'

interface WantedTables {
  /** The module's name in `fenbu schema`. */
  readonly module: string
  readonly tables: readonly TableDefinition[]
  readonly createsTables: boolean
}

/**
 * Creates the tables that the database lacks, or fails with `ENGINE_TABLE_MISSING`. It looks first, because `create table if not
 * exists` needs the privilege CREATE even for a table that exists.
 */
export async function findOrCreateMysqlTables(
  engine: MysqlEngine,
  { module, tables, createsTables }: WantedTables,
): Promise<void> {
  if (await exist(engine, tables)) return

  // A replica may lack a table that the primary has, and a privileged account could create it there.
  await engine.ready()
  for (const table of tables) {
    if (await exist(engine, [table])) continue
    if (!createsTables) throw missingTable(table.name, module)
    await create(engine, table, module)
  }
}

async function exist(engine: MysqlEngine, tables: readonly TableDefinition[]): Promise<boolean> {
  try {
    await engine.read(`select 1 as one from ${tables.map(({ name }) => name).join(', ')} limit 0`)
    return true
  } catch (error) {
    if (classifySqlError('mysql', Object(error).cause) !== 'missing-table') throw error
    return false
  }
}

async function create(engine: MysqlEngine, table: TableDefinition, module: string): Promise<void> {
  try {
    for (const statement of table.create) await engine.write(statement)
  } catch (cause) {
    if (!isDeniedObject(Object(cause).cause)) throw cause
    const command = commandHint('fenbu schema migrate URL', [], { for: module })
    const text = `${engine.url}: the table ${table.name} is missing, and the user may not create it; as a user that may, run: ${command}`
    throw engineError('ENGINE_TABLE_MISSING', text, { cause })
  }
}
