import { type FencingToken, fenceHeader, isTokenCurrent, lockError } from '../core/index.ts'

/**
 * Keeps out those whose lock went to somebody else, for what lives in the memory of one process: a device, a file that
 * only this process writes. What survives the process needs a fence that does too, such as `SqlFence`.
 */
export class MemoryFence {
  readonly #seen = new Map<string, FencingToken>()

  /** Throws `LOCK_FENCED_OFF` if the resource has seen a later token, or one of another domain. */
  check(resource: string, token: FencingToken): void {
    const seen = this.#seen.get(resource)
    if (!isTokenCurrent(seen, token)) throw fencedOff(resource, token)
    this.#seen.set(resource, token)
  }

  /** Forgets a resource: it takes any token again. */
  forget(resource: string): void {
    this.#seen.delete(resource)
  }
}

export function fencedOff(resource: string, token: FencingToken): Error {
  return lockError(
    'LOCK_FENCED_OFF',
    `${resource} refuses the token ${fenceHeader(token)}: it has seen a later one, or one of another domain`,
  )
}
