import { describeRegistry } from './contract.ts'
import { LEASED_ENGINES, startPostgresBehindPgBouncer } from './leased-engines.ts'

// The pooler is the stricter case. The deep run also connects to PostgreSQL directly.
const engines = { ...LEASED_ENGINES, PostgreSQL: startPostgresBehindPgBouncer }

for (const [name, start] of Object.entries(engines))
  describeRegistry(name, start, { hasSessions: false, withSlowTests: false })
