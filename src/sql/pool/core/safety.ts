// The safety check of deadlock avoidance, as a function of the state of some pools.
import type { ConnectionHolder } from './holder.ts'

/** A granted permit, or a request for one. */
export interface Claimant {
  readonly holder: ConnectionHolder
  readonly pool: PoolState
}

export interface PoolState {
  readonly size: number
  /** The connections of this pool that one chain must be able to get while another uses the reserve. */
  readonly depth: number
  /** The connections that one chain must be able to get: its first one and the reserve. At most `size`. */
  readonly claim: number
  readonly granted: ReadonlySet<Claimant>
}

/** Values of `claimMax`, which lowers the claim of each pool, but not below its depth. */
export const FULL_CLAIM: number = Number.POSITIVE_INFINITY
export const LEAST_CLAIM = 1

/**
 * The largest `claimMax` at which the pools are safe, or undefined if there is none. A reserve is incomplete while a
 * call of another process uses it, and after it has risen with the size of its pool.
 */
export function safeClaimIn(pools: ReadonlySet<PoolState>): number | undefined {
  const largest = Math.max(...[...pools].map(({ claim }) => claim))
  for (let claimMax = largest; claimMax >= LEAST_CLAIM; claimMax--)
    if (isSafe(pools, claimMax)) return claimMax
  return undefined
}

export function freeIn({ size, granted }: PoolState): number {
  return size - granted.size
}

/**
 * The safety check of the banker's algorithm, after `request` has been granted if there is one. All chains have the same
 * claims, so it is enough that one of them can get its claim in every pool: what it then returns lets the next one finish.
 * `pools` must include those that have fewer free connections than their claim.
 */
export function isSafe(pools: Iterable<PoolState>, claimMax: number, request?: Claimant): boolean {
  const missingIn = (pool: PoolState): number => {
    // A holder that has ended returns its connections without asking for more.
    const returning = [...pool.granted].filter(({ holder }) => holder.hasEnded).length
    const claim = Math.min(pool.claim, Math.max(pool.depth, claimMax))
    return claim - freeIn(pool) - returning + (pool === request?.pool ? 1 : 0)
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
