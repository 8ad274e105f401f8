import { lockError, type PlaceKind } from './core/index.ts'
import type { Hold } from './hold.ts'
import type { FencedLease } from './lease.ts'
import type { Patience } from './patience.ts'

/** One kind of lock of one name. */
export interface OwnedLock {
  readonly what: string
  readonly name: string
  readonly queue: string
  readonly kind: PlaceKind
  readonly permits: number | undefined
}

interface Taking {
  readonly hold: Promise<Hold>
  /** Whether it had to queue, as soon as that is known. */
  readonly queued: Promise<boolean>
}

type Take = (onQueued: () => void) => Promise<Hold>

/** Re-entrant locks that are held or being taken: who asks again under the same owner gets the same hold. */
export class OwnedHolds {
  readonly #byLock = new Map<string, Map<unknown, Taking>>()

  /** A lease of the lock, which is taken unless this owner has it. */
  async lease(lock: OwnedLock, owner: unknown, take: Take, patience: Patience): Promise<FencedLease> {
    for (;;) {
      const known = this.#byLock.get(keyOf(lock))?.get(owner)
      if (known === undefined) return await this.#taken(lock, owner, begin(take))
      const hold = await join(lock, known, patience)
      if (hold?.alive) return hold.lease(lock.name)
      this.#forget(lock, owner, known)
    }
  }

  async #taken(lock: OwnedLock, owner: unknown, taking: Taking): Promise<FencedLease> {
    const owners = this.#byLock.get(keyOf(lock)) ?? new Map<unknown, Taking>()
    this.#byLock.set(keyOf(lock), owners.set(owner, taking))
    try {
      const hold = await taking.hold
      hold.onLeft(() => this.#forget(lock, owner, taking))
      return hold.lease(lock.name)
    } catch (error) {
      this.#forget(lock, owner, taking)
      throw error
    }
  }

  #forget(lock: OwnedLock, owner: unknown, taking: Taking): void {
    const owners = this.#byLock.get(keyOf(lock))
    if (owners?.get(owner) !== taking) return
    owners.delete(owner)
    if (owners.size === 0) this.#byLock.delete(keyOf(lock))
  }
}

function begin(take: Take): Taking {
  let onQueued = (): void => {}
  const queued = new Promise<boolean>((resolve) => {
    onQueued = () => resolve(true)
  })
  const hold = take(onQueued)
  return { hold, queued: Promise.race([queued, Promise.allSettled([hold]).then(() => false)]) }
}

/** Waits with whoever asked first. Undefined if that one got nothing: its patience may end before this one's. */
async function join(
  { what }: OwnedLock,
  { hold, queued }: Taking,
  patience: Patience,
): Promise<Hold | undefined> {
  // A hold that is there wins, though it had to queue.
  const first = await patience.await(Promise.race([hold, queued]).catch(() => undefined))
  if (first === true) {
    if (patience.timeoutMs === 0) throw lockError('LOCK_TIMEOUT', `${what} is held by somebody else`)
    patience.queued = true
  }
  return await patience.await(hold.catch(() => undefined))
}

function keyOf({ kind, permits, queue }: OwnedLock): string {
  return `${kind} ${permits} ${queue}`
}
