import { type FencingToken, fenceHeader, isTokenCurrent, lockError } from '../core/index.ts'

/**
 * Checks fencing tokens for a resource that one process owns, such as a device or an in-memory structure. A resource
 * that outlives the process needs a persistent fence, such as `SqlFence`.
 */
export class MemoryFence {
  readonly #seen = new Map<string, FencingToken>()

  /** Throws `LOCK_FENCED_OFF` if the resource has accepted a newer token, or one of another domain. */
  check(resource: string, token: FencingToken): void {
    const seen = this.#seen.get(resource)
    if (!isTokenCurrent(seen, token)) throw fencedOff(resource, token)
    this.#seen.set(resource, token)
  }

  /** Resets a resource, so that it accepts any token again. */
  forget(resource: string): void {
    this.#seen.delete(resource)
  }
}

export function fencedOff(resource: string, token: FencingToken): Error {
  return lockError(
    'LOCK_FENCED_OFF',
    `${resource} refuses the token ${fenceHeader(token)}: it has accepted a newer one, or one of another domain`,
  )
}
