import type { PostgresClient } from '../../../platform/engines/index.ts'
import { openPostgres, type PostgresEngine } from '../../../platform/engines/postgres/index.ts'

/** The connections of the locks: one for renewals, one for everything else. The application's client serves as both. */
export interface LockConnections {
  readonly commands: PostgresEngine
  readonly renewals: PostgresEngine
}

export async function openLockConnections(to: string | PostgresClient): Promise<LockConnections> {
  const commands = await openPostgres(to)
  return { commands, renewals: typeof to === 'string' ? await openPostgres(to) : commands }
}
