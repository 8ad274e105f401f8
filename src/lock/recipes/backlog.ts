import { LinkedList } from '../../platform/base/index.ts'
import type { LockSpec } from './reentrant-holds.ts'
import type { WaitLimit } from './wait-limit.ts'

/** Waiters of one client in a queue. A few must be there ahead of their turn, so that a handover does not wait for an enqueue. */
const WAITERS_MAX = 8
/** Readers are granted together, and one statement adds this many. */
const READERS_MAX = 100

/** A request that has no entry yet. */
interface Deferred {
  /** It may enqueue while fewer requests of its group are admitted. */
  readonly limit: number
  readonly admit: () => void
  readonly onQueued: () => void
}

/** The requests of one client for one queue, until they are granted or fail. */
interface Group {
  readonly deferred: LinkedList<Deferred>
  /** The number of requests that may have an entry. */
  admitted: number
  /** Those of them that were deferred, and have yet to enqueue. A new request must not overtake them. */
  resuming: number
  /** Those of them that the engine has shown to wait. The deferred ones then wait for other holders, and not for the engine. */
  queued: number
}

/**
 * Keeps all but the first waiters of a client out of an engine that rewrites a whole queue for each change. Otherwise the bytes that
 * the database logs for a grant would grow with the queue. No entry is granted behind one that waits, so the others lose only their
 * order of arrival among the waiters of other clients.
 */
export class Backlog {
  readonly #groups = new Map<string, Group>()

  /** Calls `acquire` in the order of the requests, once there is room. `acquire` calls its argument if its entry has to wait. */
  async run<Result>(
    lock: LockSpec,
    waitLimit: WaitLimit,
    onQueued: (() => void) | undefined,
    acquire: (onQueued: () => void) => Promise<Result>,
  ): Promise<Result> {
    const group = this.#groupOf(lock.queue)
    const limit = limitOf(lock)
    const noteQueued = (): void => {
      waitLimit.queued = true
      onQueued?.()
    }

    let isAdmitted = group.admitted < limit && group.resuming === 0 && group.deferred.first === undefined
    let isQueued = false
    try {
      if (isAdmitted) group.admitted++
      else {
        let admit = (): void => {}
        const admission = new Promise<void>((resolve) => {
          admit = () => {
            isAdmitted = true
            resolve()
          }
        })
        const node = group.deferred.add({ limit, admit, onQueued: noteQueued })
        if (group.queued > 0) noteQueued()
        try {
          await waitLimit.await(admission)
        } finally {
          if (isAdmitted) group.resuming--
          else group.deferred.remove(node)
        }
      }

      return await acquire(() => {
        noteQueued()
        if (isQueued) return
        isQueued = true
        if (group.queued++ === 0) for (const each of group.deferred.values()) each.onQueued()
      })
    } finally {
      if (isQueued) group.queued--
      if (isAdmitted) group.admitted--
      admitNext(group)
      if (group.admitted === 0) this.#groups.delete(lock.queue)
    }
  }

  #groupOf(queue: string): Group {
    const group = this.#groups.get(queue) ?? {
      deferred: new LinkedList(),
      admitted: 0,
      resuming: 0,
      queued: 0,
    }
    this.#groups.set(queue, group)
    return group
  }
}

/** Waits until half of the room is free, so that several enqueues share a statement. */
function admitNext(group: Group): void {
  const { deferred } = group
  if (deferred.first === undefined || group.admitted > deferred.first.limit / 2) return

  while (deferred.first !== undefined && group.admitted < deferred.first.limit) {
    group.admitted++
    group.resuming++
    deferred.shift()!.admit()
  }
}

/** All permits of a semaphore can be granted at once. */
function limitOf({ kind, permits = 0 }: LockSpec): number {
  return kind === 'shared' ? READERS_MAX : WAITERS_MAX + permits
}
