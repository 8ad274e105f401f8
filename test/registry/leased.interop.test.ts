import { sharedMariaDb } from '../interop/shared-engines.ts'
import { describeRegistry } from './contract.ts'
import { LEASED_ENGINES, startPostgresBehindPgBouncer, withMysqlRecords } from './leased-engines.ts'

// The pooler is the stricter case. The deep run also connects to PostgreSQL directly.
const engines = {
  ...LEASED_ENGINES,
  PostgreSQL: startPostgresBehindPgBouncer,
  // Only the slow tests kill their server.
  MariaDB: async () => withMysqlRecords(await sharedMariaDb()),
}

for (const [name, start] of Object.entries(engines))
  describeRegistry(name, start, { hasSessions: false, withSlowTests: false })
