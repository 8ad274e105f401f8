import { runDetached } from '../../platform/async-context/index.ts'
import { LinkedList, type Timer } from '../../platform/base/index.ts'
import type { LockWorld } from '../world.ts'
import type { LockSpec } from './reentrant-holds.ts'
import type { WaitLimit } from './wait-limit.ts'

/** Waiters of one client in a queue. A few must be there ahead of their turn, so that a handover does not wait for an enqueue. */
const WAITERS_MAX = 8
/** Readers are granted together, and one statement adds this many. */
const READERS_MAX = 100
/** Further waiters that a client enqueues for each entry that has overtaken them. It then gets up to four of five grants. */
const WAITERS_PER_OVERTAKER = 4
/** An entry has overtaken a waiter if it has waited less than this share of that waiter's time. Clients that wait about equally long thus add nothing. */
const OVERTAKER_SHARE_OF_WAIT = 0.5
/** Interval at which a client with a backlog reads the entries of the others, in ms. */
const READ_INTERVAL_MS = 250

/** Reads how long each entry of the other clients has waited, in ms. */
type ReadOtherWaits = (queue: string) => Promise<readonly number[]>

/** A request that has no entry yet. */
interface Deferred {
  /** It may enqueue while fewer requests of its group are admitted, and earlier if it was overtaken. */
  readonly limit: number
  /** The monotonic time of its arrival. */
  readonly sinceMs: number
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
  /** The latest result of `ReadOtherWaits`. */
  otherWaitsMs: readonly number[]
  /** Present from the scheduling of a read until its end. */
  nextRead: Timer | undefined
}

/**
 * Keeps all but the first waiters of a client out of an engine that rewrites a whole queue for each change. Otherwise the bytes that
 * the database logs for a grant would grow with the queue.
 *
 * An entry can only be appended, because its position decides its fencing token. Later waiters of other clients can therefore
 * overtake the backlog. The client then enqueues more of it, in proportion to their entries and not to its own waiters.
 */
export class Backlog {
  readonly #groups = new Map<string, Group>()
  readonly #world: Pick<LockWorld, 'clock' | 'timers'>
  readonly #readOtherWaits: ReadOtherWaits

  constructor(world: Pick<LockWorld, 'clock' | 'timers'>, readOtherWaits: ReadOtherWaits) {
    this.#world = world
    this.#readOtherWaits = readOtherWaits
  }

  /**
   * Calls `acquire` in the order of the requests, once there is room. `acquire` calls `onQueued` if its entry has to wait, and
   * gets the time that a deferred request has spent here.
   */
  async run<Result>(
    lock: LockSpec,
    waitLimit: WaitLimit,
    onQueued: (() => void) | undefined,
    acquire: (onQueued: () => void, waitedMs: number | undefined) => Promise<Result>,
  ): Promise<Result> {
    const group = this.#groupOf(lock.queue)
    const limit = limitOf(lock)
    const noteQueued = (): void => {
      waitLimit.queued = true
      onQueued?.()
    }

    let isAdmitted = group.admitted < limit && group.resuming === 0 && group.deferred.first === undefined
    let isQueued = false
    let waitedMs: number | undefined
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
        const sinceMs = this.#world.clock.monotonicMs()
        const node = group.deferred.add({ limit, sinceMs, admit, onQueued: noteQueued })
        this.#scheduleRead(lock.queue, group)
        if (group.queued > 0) noteQueued()
        try {
          await waitLimit.await(admission)
        } finally {
          if (isAdmitted) group.resuming--
          else group.deferred.remove(node)
        }
        waitedMs = Math.round(this.#world.clock.monotonicMs() - sinceMs)
      }

      return await acquire(() => {
        noteQueued()
        if (isQueued) return
        isQueued = true
        if (group.queued++ === 0) for (const each of group.deferred.values()) each.onQueued()
      }, waitedMs)
    } finally {
      if (isQueued) group.queued--
      if (isAdmitted) group.admitted--
      this.#admitNext(group)
      if (group.admitted === 0) {
        group.nextRead?.cancel()
        this.#groups.delete(lock.queue)
      }
    }
  }

  #groupOf(queue: string): Group {
    const group = this.#groups.get(queue) ?? {
      deferred: new LinkedList(),
      admitted: 0,
      resuming: 0,
      queued: 0,
      otherWaitsMs: [],
      nextRead: undefined,
    }
    this.#groups.set(queue, group)
    return group
  }

  #scheduleRead(queue: string, group: Group): void {
    if (group.nextRead !== undefined || group.deferred.first === undefined) return

    const read = async (): Promise<void> => {
      // The renewals report a lasting failure of the engine.
      group.otherWaitsMs = await this.#readOtherWaits(queue).catch(() => [])
      group.nextRead = undefined
      this.#admitNext(group)
      this.#scheduleRead(queue, group)
    }
    group.nextRead = runDetached(() => this.#world.timers.after(READ_INTERVAL_MS, () => void read()))
  }

  /** Waits until there is room for several waiters, so that their enqueues share a statement. */
  #admitNext(group: Group): void {
    const { deferred, otherWaitsMs } = group
    const roomFor = ({ limit, sinceMs }: Deferred): number => {
      const shortMs = OVERTAKER_SHARE_OF_WAIT * (this.#world.clock.monotonicMs() - sinceMs)
      const overtakers = otherWaitsMs.filter((waitMs) => waitMs < shortMs).length
      return limit + WAITERS_PER_OVERTAKER * overtakers - group.admitted
    }
    if (deferred.first === undefined || roomFor(deferred.first) < deferred.first.limit / 2) return

    while (deferred.first !== undefined && roomFor(deferred.first) > 0) {
      group.admitted++
      group.resuming++
      deferred.shift()!.admit()
    }
  }
}

/** All permits of a semaphore can be granted at once. */
function limitOf({ kind, permits = 0 }: LockSpec): number {
  return kind === 'shared' ? READERS_MAX : WAITERS_MAX + permits
}
