import type { MysqlEngine } from '../../engines/index.ts'
import { Migration, type MigrationOptions } from './migration.ts'

/** Runs a `Migration` through an engine, whose statements may each take another connection. */
export async function ensureMysqlTables(
  engine: MysqlEngine,
  wanted: Pick<MigrationOptions, 'module' | 'tables' | 'createsTables'>,
): Promise<void> {
  const query = async <Row>(text: string): Promise<readonly Row[]> =>
    text.startsWith('select ') ? engine.read<Row>(text) : engine.write(text).then(() => [])
  await new Migration({
    ...wanted,
    dialect: 'mysql',
    read: (work) => work({ query }),
    async change(work) {
      // A replica may lack a table that the primary has, and a privileged account could create it there.
      await engine.ready()
      return work({ query, avoidsSettings: true })
    },
  }).run()
}
