import { abortable } from '../../platform/base/index.ts'
import { labelOf, type QueueEntry, statusOf } from '../core/index.ts'
import type { QueueView } from './lock-session.ts'

/**
 * Waiters that watch the engine at a time. A watch must be set well before its turn: etcd can take 100 ms to start one, in which
 * a busy lock changes hands many times.
 */
export const WATCHERS_MAX = 32

/** A waiter of this process. It must call `leave` when it stops waiting. */
export interface LocalWaiter {
  /** True until few enough waiters are ahead of it. It then watches the engine until it leaves. */
  readonly isParked: boolean
  /** True if no waiter of its group is ahead of it. */
  readonly isFirst: boolean
  /** Resolves once it is no longer parked, with a view if another waiter's read has shown that it no longer waits. */
  unparked(signal: AbortSignal): Promise<QueueView | undefined>
  /** `last` is the view that has ended its wait, which may also end the wait of parked ones. */
  leave(last: QueueView | undefined): void
}

interface Member {
  readonly id: string
  readonly position: number | bigint
  /** Undefined unless it is parked. */
  unpark: ((view?: QueueView) => void) | undefined
}

/**
 * The waiters of one session, grouped by queue and mode. No entry is granted behind one that waits, so only the first few of a
 * group watch the engine. The others are parked: their entries keep their order in the queue, but they send no request.
 */
export class LocalWaiters {
  /** Each group is in the order of its queue. */
  readonly #groups = new Map<string, Member[]>()

  /** True if an entry that is enqueued now would be parked. */
  isFull(queue: string, entry: QueueEntry): boolean {
    return (this.#groups.get(keyOf(queue, entry))?.length ?? 0) >= WATCHERS_MAX
  }

  /** `position` rises along the queue. */
  join(queue: string, entry: QueueEntry, position: number | bigint): LocalWaiter {
    const key = keyOf(queue, entry)
    const group = this.#groups.get(key) ?? []
    this.#groups.set(key, group)

    // The reply to an earlier enqueue can arrive later, and its waiter must not be parked behind those that wait for it.
    const at = group.findLastIndex((other) => other.position <= position) + 1
    const member: Member = { id: entry.id, position, unpark: undefined }
    group.splice(at, 0, member)
    const unparking = new Promise<QueueView | undefined>((resolve) => {
      if (at < WATCHERS_MAX) resolve(undefined)
      else member.unpark = resolve
    })

    return {
      get isParked() {
        return member.unpark !== undefined
      },
      get isFirst() {
        return group[0] === member
      },
      unparked: (signal) => abortable(unparking, signal),
      leave: (last) => {
        group.splice(group.indexOf(member), 1)
        if (group.length === 0) this.#groups.delete(key)

        if (last !== undefined && last.entriesAhead === undefined) unparkGranted(group, last)
        unpark(group[WATCHERS_MAX - 1])
      },
    }
  }
}

/** Lets one read of the whole queue serve all readers that a writer's release has granted, and likewise the holders of permits. */
function unparkGranted(group: readonly Member[], whole: QueueView): void {
  for (const member of group) {
    if (member.unpark === undefined) continue
    if (statusOf(whole.entries, member.id).state !== 'held') return
    unpark(member, whole)
  }
}

function unpark(member: Member | undefined, view?: QueueView): void {
  if (member?.unpark === undefined) return
  member.unpark(view)
  member.unpark = undefined
}

function keyOf(queue: string, entry: QueueEntry): string {
  return `${labelOf(entry)} ${queue}`
}
