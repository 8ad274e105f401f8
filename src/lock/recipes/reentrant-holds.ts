import { type LockMode, lockError } from '../core/index.ts'
import type { FencedLease } from '../lease.ts'
import type { Hold } from './hold.ts'
import type { WaitLimit } from './wait-limit.ts'

/** A lock's name and mode. `what` describes it in error messages. */
export interface LockSpec {
  readonly what: string
  readonly name: string
  readonly queue: string
  readonly kind: LockMode
  readonly permits: number | undefined
}

interface Acquisition {
  readonly hold: Promise<Hold>
  /** Resolves with true if the request had to wait, as soon as that is known. */
  readonly queued: Promise<boolean>
}

type Acquire = (onQueued: () => void) => Promise<Hold>

/** Tracks the re-entrant locks that are held or being acquired, so that requests of one owner share one hold. */
export class ReentrantHolds {
  readonly #byLock = new Map<string, Map<unknown, Acquisition>>()

  /** True if this owner holds the lock or is acquiring it. */
  has(lock: LockSpec, owner: unknown): boolean {
    return this.#byLock.get(keyOf(lock))?.has(owner) === true
  }

  /** Returns a lease, and acquires the lock first unless this owner holds it. */
  async lease(lock: LockSpec, owner: unknown, acquire: Acquire, waitLimit: WaitLimit): Promise<FencedLease> {
    for (;;) {
      const known = this.#byLock.get(keyOf(lock))?.get(owner)
      if (known === undefined) return await this.#track(lock, owner, begin(acquire))
      const hold = await join(lock, known, waitLimit)
      if (hold?.alive) return hold.lease(lock.name)
      this.#forget(lock, owner, known)
    }
  }

  async #track(lock: LockSpec, owner: unknown, acquisition: Acquisition): Promise<FencedLease> {
    const owners = this.#byLock.get(keyOf(lock)) ?? new Map<unknown, Acquisition>()
    this.#byLock.set(keyOf(lock), owners.set(owner, acquisition))
    try {
      const hold = await acquisition.hold
      hold.onReleased(() => this.#forget(lock, owner, acquisition))
      return hold.lease(lock.name)
    } catch (error) {
      this.#forget(lock, owner, acquisition)
      throw error
    }
  }

  #forget(lock: LockSpec, owner: unknown, acquisition: Acquisition): void {
    const owners = this.#byLock.get(keyOf(lock))
    if (owners?.get(owner) !== acquisition) return
    owners.delete(owner)
    if (owners.size === 0) this.#byLock.delete(keyOf(lock))
  }
}

function begin(acquire: Acquire): Acquisition {
  let onQueued = (): void => {}
  const queued = new Promise<boolean>((resolve) => {
    onQueued = () => resolve(true)
  })
  const hold = acquire(onQueued)
  return { hold, queued: Promise.race([queued, Promise.allSettled([hold]).then(() => false)]) }
}

/** Waits for the owner's earlier request. Returns undefined if that failed: its timeout may be the shorter one. */
async function join(
  { what }: LockSpec,
  { hold, queued }: Acquisition,
  waitLimit: WaitLimit,
): Promise<Hold | undefined> {
  // A completed hold wins the race, even if it had to wait.
  const first = await waitLimit.await(Promise.race([hold, queued]).catch(() => undefined))
  if (first === true) {
    if (waitLimit.timeoutMs === 0) throw lockError('LOCK_TIMEOUT', `${what} is already held`)
    waitLimit.queued = true
  }
  return await waitLimit.await(hold.catch(() => undefined))
}

function keyOf({ kind, permits, queue }: LockSpec): string {
  return `${kind} ${permits} ${queue}`
}
