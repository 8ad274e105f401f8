// Deadlock detection for chains that need more connections than the reserves cover, as a function of the state of some pools.
import type { ConnectionHolder } from './holder.ts'
import { type Claimant, freeIn, type PoolState } from './safety.ts'

/**
 * The request to refuse if holders wait for each other: that of the youngest chain, which has done the least work.
 * `waiting` has the requests of chains that hold a connection. `pools` must include those that have fewer free
 * connections than their claim.
 */
export function deadlockVictimOf<Request extends Claimant>(
  waiting: readonly Request[],
  pools: readonly PoolState[],
): Request | undefined {
  // A request that only the safety check delays may become safe through a release in any pool.
  const awaitedBy = ({ pool }: Request): readonly PoolState[] => (freeIn(pool) > 0 ? pools : [pool])

  // A request is not deadlocked if it can get the connection of a holder that is not.
  const blocked = new Set(waiting.flatMap(({ holder }) => chainOf(holder)))
  const isBlocked = ({ holder }: Claimant): boolean => blocked.has(holder) && !holder.hasEnded
  const frozen = new Set(pools.filter(({ granted }) => [...granted].every(isBlocked)))
  const stuck = waiting.filter((request) => awaitedBy(request).every((pool) => frozen.has(pool)))
  if (stuck.length < waiting.length) return deadlockVictimOf(stuck, pools)

  // The failure of a chain helps only if it holds a connection that is awaited.
  const awaited = [...new Set(stuck.flatMap(awaitedBy))]
  return stuck
    .filter(({ holder }) => awaited.some((pool) => holder.held(pool) > 0))
    .sort(byAgeOfChain)
    .at(-1)
}

/** Orders requests by their outermost holders, oldest first. */
export function byAgeOfChain(first: Claimant, second: Claimant): number {
  return first.holder.outermost.number - second.holder.outermost.number
}

function chainOf(holder: ConnectionHolder): readonly ConnectionHolder[] {
  return holder.parent ? [holder, ...chainOf(holder.parent)] : [holder]
}
