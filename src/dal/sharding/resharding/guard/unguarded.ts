// The cases in which neither a trigger nor a check of the process can refuse a write that was delayed until after a rebalance.
import { rulesOf } from '../../../core/index.ts'
import type { Placement } from '../../layout/layout-record.ts'
import type { MoveSources } from '../move/sources.ts'
import type { TableMove } from '../table-move.ts'

/** The remedy for each of these cases. */
export const CONFIRM_STOPPED =
  'make sure that every process that writes has ended, and confirm that with --writers-stopped'

/** The problem of a table that can be moved only after the operator has confirmed that its writers are stopped. */
export function unguardedProblem(
  sources: MoveSources,
  recorded: Placement,
  move: TableMove,
): string | undefined {
  const { table, old, added, removed } = move
  // A write to a table that the rebalance drops fails by itself.
  if (removed.length === old.length) return undefined

  if (table.type === 'broadcast' && recorded.tables[table.name]?.type !== 'broadcast' && added.length > 0)
    return `${table.name} becomes a broadcast table, and no guard can keep an old process from writing only one copy; ${CONFIRM_STOPPED}`

  // On files, the process checks the layout while it holds the write lock.
  const hasFunction = table.type === 'sharded' && table.algorithm.spec.type === 'function'
  if (hasFunction && (added.length > 0 || move.isCorrected) && !rulesOf(sources.flavor).isFile)
    return `${table.name} can have no insert guard, because the database cannot run its shard function; ${CONFIRM_STOPPED}`
  return undefined
}
