// The queue in which callers wait for a connection of a driver's pool. It is a private list of each library.
import type { Method } from '../../orm/internal.ts'
import { driverPoolOf } from './pool-settings.ts'

/** An array, or the queue of `mysql2`. */
interface Waiters {
  peekFront?(): unknown
  readonly 0?: unknown
}

/** The lists of `pg`, `mysql2`, Knex and Sequelize. */
const LISTS = ['_pendingQueue', '_connectionQueue', 'pendingAcquires', '_pendingAcquires']

/** An object that stands for the caller who has waited longest. Undefined if there is none, or the queue cannot be read. */
export function firstWaiterOf([client]: Method): unknown {
  // With replicas, Sequelize has one pool for reads and one for writes.
  const found: object & { readonly write?: object } = driverPoolOf(client)
  const pool = found.write ?? found
  const waiters: Waiters | undefined = LISTS.map((list) => Reflect.get(pool, list)).find(Boolean)
  return waiters?.peekFront?.() ?? waiters?.[0]
}
