import { runDetached } from '../../../platform/async-context/index.ts'
import { abortableWait, type Timer } from '../../../platform/base/index.ts'
import { type QueueEntry, statusOf } from '../../core/index.ts'
import type { LockWorld } from '../../world.ts'
import type { StoredEntry } from './lock-rows.ts'

/** Poll interval for each handover that must precede the first waiter's turn, in ms. A handover is rarely faster. */
const POLL_MS_PER_TURN = 2
/** The database reads the whole row for a poll and rewrites it for a handover, so both take about this long for each entry, in ms. */
const POLL_MS_PER_ENTRY = 0.005
/** The interval grows to this share of the time for which that waiter has not advanced, so that a standby polls rarely. */
const POLL_SHARE_OF_WAIT = 0.1
const POLL_MS_MAX = 500

/** The queues that the poller reads. */
export interface PolledQueues {
  /** Reads a queue, and passes the result to `observe`. */
  poll(queue: string): Promise<unknown>
  /** True if this client will remove the entry itself. */
  isOwn(entry: QueueEntry): boolean
}

interface Waiter {
  /** The monotonic time at which it gives up. */
  readonly deadlineMs: number
  readonly wake: (entries: readonly QueueEntry[]) => void
}

/** The position of a waiter in its queue. */
interface WaiterPosition {
  readonly entry: QueueEntry
  readonly position: number
  /** The known entries ahead of it. */
  readonly ahead: readonly QueueEntry[]
  readonly queueLength: number
}

interface Watch {
  /** By the id of the waiter's entry. */
  readonly waiters: Map<string, Waiter>
  /** The first of these waiters, with its position and the time at which it got there. */
  first?: { readonly id: string; readonly position: number; readonly sinceMs: number }
  timer?: Timer
}

/**
 * Tells the waiters of one client when their turn has come. It sees the result of each of the client's statements, so a handover
 * within the client needs no read. For the changes of other clients it polls each queue once for all its waiters. LISTEN is no
 * alternative: a pooler in transaction mode drops the notifications, and keeps the channel on a connection that others use.
 */
export class QueuePoller {
  readonly #queues: PolledQueues
  readonly #world: Pick<LockWorld, 'clock' | 'timers'>
  readonly #watches = new Map<string, Watch>()

  constructor(queues: PolledQueues, world: Pick<LockWorld, 'clock' | 'timers'>) {
    this.#queues = queues
    this.#world = world
  }

  /** Resolves with the queue once the entry no longer waits in it. Rejects with the signal's reason. */
  waitForTurn(
    queue: string,
    { id }: QueueEntry,
    signal: AbortSignal,
    deadlineMs: number,
  ): Promise<readonly QueueEntry[]> {
    return abortableWait(signal, (resolve) => {
      const watch: Watch = this.#watches.get(queue) ?? { waiters: new Map() }
      this.#watches.set(queue, watch)
      watch.waiters.set(id, { deadlineMs, wake: resolve })
      if (watch.waiters.size === 1) this.#schedule(queue, watch, POLL_MS_PER_TURN)

      return () => {
        watch.waiters.delete(id)
        if (watch.waiters.size > 0) return
        watch.timer?.cancel()
        this.#watches.delete(queue)
      }
    })
  }

  /** The id of the waiter that has waited longest, if there is one. */
  firstWaiter(queue: string): string | undefined {
    const [first] = this.#watches.get(queue)?.waiters.keys() ?? []
    return first
  }

  /**
   * Takes a state of the queue that is at least as new as the enqueue of each waiter. If that is an excerpt, `askedFor` is the waiter
   * that it would include.
   */
  observe(queue: string, entries: readonly StoredEntry[], askedFor: string | undefined): void {
    const watch = this.#watches.get(queue)
    if (watch === undefined) return

    const queueLength = (entries.at(-1)?.position ?? entries.length - 1) + 1
    const isWhole = queueLength === entries.length
    const present = new Set(entries.map(({ id }) => id))
    for (const [id, { wake }] of watch.waiters)
      if (!present.has(id) && (isWhole || id === askedFor)) wake(entries)

    for (const [at, entry] of entries.entries()) {
      const waiter = watch.waiters.get(entry.id)
      if (waiter === undefined) continue
      if (statusOf(entries, entry.id).state !== 'waiting') {
        waiter.wake(entries)
        continue
      }

      // No entry is granted behind one that waits.
      if (!isWhole && entry.id !== askedFor) break
      const found = { entry, position: entry.position ?? at, ahead: entries.slice(0, at), queueLength }
      this.#schedule(queue, watch, this.#intervalMs(watch, found))
      return
    }
    if (watch.waiters.size === 0) return

    // The excerpt does not show the position of the waiter that is now the first.
    const head = entries.slice(0, 1)
    this.#schedule(queue, watch, this.#awaitsOwnRelease(head) ? POLL_MS_MAX : turnMs(queueLength))
  }

  /** The release of an own entry will show the queue, and a poll would only delay it on the connection. */
  #awaitsOwnRelease(ahead: readonly QueueEntry[]): boolean {
    return ahead.some((entry) => entry.kind === 'exclusive' && this.#queues.isOwn(entry))
  }

  #intervalMs(watch: Watch, { entry, position, ahead, queueLength }: WaiterPosition): number {
    const nowMs = this.#world.clock.monotonicMs()
    if (watch.first?.id !== entry.id || watch.first.position !== position)
      watch.first = { id: entry.id, position, sinceMs: nowMs }
    if (this.#awaitsOwnRelease(ahead)) return POLL_MS_MAX

    // The entries that an excerpt leaves out are taken to be like the waiter.
    const turns = ahead.reduce((sum, each) => sum + turnsOf(each), (position - ahead.length) * turnsOf(entry))
    const soonestMs = turnMs(queueLength) * Math.max(1, turns)

    // The interval shrinks again towards a deadline, or its waiter would time out on a lock that was released in time.
    let leftMs = Number.POSITIVE_INFINITY
    for (const { deadlineMs } of watch.waiters.values()) leftMs = Math.min(leftMs, deadlineMs - nowMs)
    return Math.max(soonestMs, Math.min(POLL_SHARE_OF_WAIT * (nowMs - watch.first.sinceMs), leftMs / 2))
  }

  #schedule(queue: string, watch: Watch, intervalMs: number): void {
    const { clock, timers } = this.#world
    const poll = (): void =>
      void this.#queues.poll(queue).catch(() => {
        // The renewals report a lasting failure, and end the wait.
        if (watch.waiters.size > 0) this.#schedule(queue, watch, POLL_MS_MAX)
      })

    // All queues are due at each multiple of the longest interval, so that the idle ones share a statement.
    const delayMs = Math.min(intervalMs, POLL_MS_MAX - (clock.monotonicMs() % POLL_MS_MAX))
    watch.timer?.cancel()
    watch.timer = runDetached(() => timers.after(Math.ceil(delayMs), poll))
  }
}

function turnMs(queueLength: number): number {
  return Math.max(POLL_MS_PER_TURN, POLL_MS_PER_ENTRY * queueLength)
}

/** Readers can all leave at once, and so can the holders of a semaphore. */
function turnsOf({ kind, permits = 1 }: QueueEntry): number {
  return kind === 'shared' ? 0 : 1 / permits
}
