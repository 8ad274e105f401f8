import type { PostgresClient } from '../../../platform/engines/index.ts'
import { openPostgres, type PostgresEngine } from '../../../platform/engines/postgres/index.ts'
import { RowQueues } from './row-queues.ts'

/** The connections of the locks: one for renewals, one for everything else. The application's client serves as both. */
export interface LockConnections {
  readonly commands: PostgresEngine
  readonly renewals: PostgresEngine
  /** The requests of all sessions that wait for `commands`. Reads are separate, because a locked row does not block them. */
  readonly waiting: { readonly writes: RowQueues; readonly reads: RowQueues; readonly records: RowQueues }
}

export async function openLockConnections(to: string | PostgresClient): Promise<LockConnections> {
  const commands = await openPostgres(to)
  return lockConnections(commands, typeof to === 'string' ? await openPostgres(to) : commands)
}

export function lockConnections(commands: PostgresEngine, renewals: PostgresEngine): LockConnections {
  const queues = (): RowQueues => new RowQueues(commands.url)
  return { commands, renewals, waiting: { writes: queues(), reads: queues(), records: queues() } }
}
