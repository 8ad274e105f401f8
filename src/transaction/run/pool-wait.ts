import type { ConnectionHolder } from '../../sql/internal.ts'
import { isPostgres } from '../resource/databases.ts'
import type { ResourceManager } from '../resource/resource-manager.ts'

/**
 * Explains the timeout of a transaction that was waiting for a connection, by itself or through work that it had started.
 * `used`: the names of its databases. `starting`: those that have not answered the start of its branch.
 */
export function poolWaitOf(
  holder: ConnectionHolder,
  databases: Iterable<ResourceManager>,
  used: readonly string[],
  starting: readonly string[],
): string | undefined {
  const pooled = [...databases].filter(({ pool }) => pool)
  for (const { name, pool } of pooled) {
    const wait = pool!.waitOf(holder, name)
    if (wait) return wait
  }

  const silent = pooled.filter(({ name }) => starting.includes(name))
  if (silent.length > 0)
    return `it was waiting for a connection from ${poolsOf(silent)}: check that the server answers, and what else holds connections, which declarePoolReserve must count${poolerRemedy(silent)}`
  if (holder.hasChildren && pooled.length > 0)
    return `it was waiting for a nested transaction, such as that of a step, which may have got no connection from ${poolsOf(pooled)} (declarePoolReserve keeps some free)${poolerRemedy(pooled)}`

  // The rollback has already returned the transaction's own connection, perhaps to a request in the queue.
  const full = pooled.filter(({ name, pool }) => {
    const { size, granted, waiting } = pool!.admission
    return used.includes(name) && (waiting.size > 0 || granted.size + 1 >= size)
  })
  if (full.length > 0)
    return `transactions have filled ${poolsOf(full)}: if they wait for a direct query or an HTTP call that needs it too, give that work a pool of its own, or keep connections free for direct queries with declarePoolReserve`
  return undefined
}

function poolsOf(databases: readonly ResourceManager[]): string {
  return `the pool of ${databases.map(({ name }) => name).join(' or ')}`
}

/** PgBouncer accepts a client at once, and holds its first statement back until a server connection is free. */
function poolerRemedy(databases: readonly ResourceManager[]): string {
  return databases.some(isPostgres)
    ? ". Behind PgBouncer, keep the application's pools together within pool_size, and give the log a pool of its own"
    : ''
}
