import { openPostgres, type PostgresEngine } from '../../../sql/connection/postgres/index.ts'

/** The connections of the locks: one for renewals, one for everything else. */
export interface LockConnections {
  readonly commands: PostgresEngine
  readonly renewals: PostgresEngine
}

export async function openLockConnections(url: string): Promise<LockConnections> {
  return { commands: await openPostgres(url), renewals: await openPostgres(url) }
}
