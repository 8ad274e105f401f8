import { describeRegistry } from './contract.ts'
import { LEASED_ENGINES, startPostgresBehindPgBouncer } from './leased-engines.ts'

for (const [name, start] of Object.entries(LEASED_ENGINES))
  describeRegistry(name, start, { hasSessions: false })
describeRegistry('PostgreSQL behind PgBouncer', startPostgresBehindPgBouncer, { hasSessions: false })
