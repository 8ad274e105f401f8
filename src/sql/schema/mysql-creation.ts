import type { MysqlEngine } from '../connection/index.ts'
import { Migration, type MigrationOptions, type SessionSource } from './migration.ts'

/** Runs a `Migration` through an engine, whose statements may each take another connection. */
export async function ensureMysqlTables(
  engine: MysqlEngine,
  wanted: Pick<MigrationOptions, 'module' | 'tables' | 'createsTables'>,
): Promise<void> {
  const query = async <Row>(text: string): Promise<readonly Row[]> =>
    text.startsWith('select ') ? engine.read<Row>(text) : engine.write(text).then(() => [])
  const use: SessionSource = (work) => work({ query, avoidsSettings: true })
  const migration = new Migration({ ...wanted, dialect: 'mysql', read: use, change: use })
  if ((await migration.plan()).every(({ state }) => state === 'current')) return

  // A replica may lack a table that the primary has. Its error makes the caller wait for a primary.
  await engine.ready()
  await migration.run()
}
