import type { SequentialObject } from './sequential-object.ts'

export interface LockState {
  /** The holder's token; null if the lock is free, `unknown` if the holder's `acquire` is indeterminate. */
  readonly held: number | 'unknown' | null
  readonly newestToken: number
}

/**
 * A lock with increasing fencing tokens. `acquire` returns a token, or null if the lock is held. `release(token)`
 * returns whether the token was the holder's. To model lease expiry, let a separate client invoke `expire` with the
 * token (null if unknown) at the earliest possible time, and never complete it.
 */
export const fencedLock: SequentialObject<LockState> = {
  initial: { held: null, newestToken: 0 },
  apply: (state, { f, argument, result }) => {
    const { held, newestToken } = state
    switch (f) {
      case 'acquire':
        if (result === null) return held === null ? undefined : state
        if (held !== null) return undefined
        if (typeof result !== 'number') return { held: 'unknown', newestToken }
        return result > newestToken ? { held: result, newestToken: result } : undefined
      case 'release': {
        const canBe = held === 'unknown' && (argument as number) > newestToken
        if (result === false) return held === argument ? undefined : state
        return held === argument || canBe ? { held: null, newestToken: argument as number } : undefined
      }
      case 'expire':
        return held === (argument ?? 'unknown') ? { held: null, newestToken } : state
      default:
        return undefined
    }
  },
  identify: ({ held, newestToken }) => `${held} ${newestToken}`,
  isRead: ({ result }) => result === null || result === false,
}
