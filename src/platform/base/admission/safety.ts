// The two questions of deadlock avoidance and detection, as functions of the state of some pools.
import type { ConnectionHolder } from './holder.ts'

/** A granted permit, or a request for one. */
export interface Claimant {
  readonly holder: ConnectionHolder
  readonly pool: PoolState
}

export interface PoolState {
  readonly size: number
  /** The most connections of this pool that one chain is known to need at once. */
  readonly depth: number
  /** Whether its claim includes a margin. */
  readonly hasMargin: boolean
  readonly granted: ReadonlySet<Claimant & { readonly isHandedOver: boolean }>
}

/** Values of `marginBelow`: every pool has a margin, or none. */
export const FULL_MARGIN: number = Number.POSITIVE_INFINITY
export const NO_MARGIN = 0

/**
 * The connections that one chain may need: those of the deepest known chain, and a margin of one for nesting that has not
 * been seen yet. Only a pool whose depth is less than `marginBelow` has that margin.
 */
export function claimOf({ size, depth, hasMargin }: PoolState, marginBelow: number): number {
  return Math.min(size, hasMargin && depth < marginBelow ? depth + 1 : depth)
}

/**
 * The largest `marginBelow` at which the pools are safe. A deeper chain raises the claim of its pool, whose margin then does
 * not exist until enough holders have finished. The other pools keep theirs.
 */
export function marginLeftIn(pools: ReadonlySet<PoolState>): number {
  let marginBelow = Math.max(...[...pools].map(({ depth }) => depth + 1))
  while (marginBelow > NO_MARGIN && !isSafe(pools, marginBelow)) marginBelow--
  return marginBelow
}

export function freeIn({ size, granted }: PoolState): number {
  return size - granted.size
}

/**
 * The safety check of the banker's algorithm, after `request` has been granted if there is one. All chains have the same
 * claims, so it is enough that one of them can get its claim in every pool: what it then returns lets the next one finish.
 * `pools` must include those that have fewer free connections than their claim.
 */
export function isSafe(pools: Iterable<PoolState>, marginBelow: number, request?: Claimant): boolean {
  const missingIn = (pool: PoolState): number => {
    // A holder that has ended returns its connections without asking for more.
    const returning = [...pool.granted].filter(({ holder }) => holder.hasEnded).length
    return claimOf(pool, marginBelow) - freeIn(pool) - returning + (pool === request?.pool ? 1 : 0)
  }
  const short = [...pools]
    .map((pool) => ({ pool, missing: missingIn(pool) }))
    .filter(({ missing }) => missing > 0)

  const heldBy = (holder: ConnectionHolder, pool: PoolState): number =>
    holder.held(pool) + (pool === request?.pool && holder.isWithin(request.holder) ? 1 : 0)
  const canFinish = ({ holder }: Claimant): boolean =>
    short.every(({ pool, missing }) => heldBy(holder, pool) >= missing)

  if (short.length === 0 || (request && canFinish(request))) return true
  return short.some(({ pool }) => [...pool.granted].some((each) => !each.holder.hasEnded && canFinish(each)))
}

/** The pools that are full, and whose every holder waits for one of them, by itself or through work that it has started. */
export function deadlockedOf(
  pools: Iterable<PoolState>,
  requests: readonly Claimant[],
): ReadonlySet<PoolState> {
  const deadlocked = new Set([...pools].filter((pool) => freeIn(pool) <= 0))
  const isBlocked = (holder: ConnectionHolder): boolean =>
    requests.some((request) => deadlocked.has(request.pool) && request.holder.isWithin(holder))
  const canProceed = ({ granted }: PoolState): boolean =>
    [...granted].some(({ holder, isHandedOver }) => isHandedOver || !isBlocked(holder))

  for (;;) {
    const proceeding = [...deadlocked].find(canProceed)
    if (proceeding === undefined) return deadlocked
    deadlocked.delete(proceeding)
  }
}
