import type { RedisEngine, RedisScript } from '../../../platform/engines/redis/index.ts'
import { nodeTimers } from '../../../platform/host/index.ts'
import { type EntryEvent, entryOf, labelOf, type QueueEntry } from '../../core/index.ts'
import { EntryMap } from '../../session/entry-map.ts'
import type {
  Enqueued,
  EnqueueOptions,
  NotifyingSession,
  OwnEntry,
  QueueView,
} from '../../session/lock-session.ts'
import { firstOf } from '../first-event.ts'
import { renewalLimit, renewByQueue } from '../renewals.ts'
import { CLOCK, DEQUEUE, ENQUEUE, LIST, MARK_GRANTED, RENEW, STATE, VIEW } from './scripts.ts'

/** An entry with the keys of its queue, and its member in their sorted sets. */
interface StoredEntry {
  readonly entry: QueueEntry
  readonly keys: readonly string[]
  readonly member: string
}

/**
 * Redis has no sessions: each entry has an expiry time, which renewals extend. There are no fencing tokens, because a
 * restart or a failover can lose the last writes, and a counter would then repeat values.
 */
export class RedisLockSession implements NotifyingSession {
  readonly ttlMs: number
  readonly tokenDomain = undefined
  readonly records = undefined
  readonly #engine: RedisEngine
  /** The entries that may be in the engine. */
  readonly #own = new EntryMap<StoredEntry>()
  /** By member: the functions that wake this session's waiters for that entry. */
  readonly #watches = new Map<string, Set<() => void>>()

  constructor(engine: RedisEngine, ttlMs: number) {
    this.#engine = engine
    this.ttlMs = ttlMs
  }

  enqueue(queue: string, entry: QueueEntry, { isTry }: EnqueueOptions = {}): Promise<Enqueued> {
    const keys = keysOf(queue)
    const member = memberOf(entry)
    this.#own.set(entry, { entry, keys, member })

    const args = [member, String(this.ttlMs)]
    if (isTry) args.push('try')

    return this.#engine.run(ENQUEUE, keys, args).then((reply) => {
      const isAlone = !Array.isArray(reply)
      if (!isAlone && !reply.includes(member)) this.#own.delete(entry)
      const endsMs = Number(isAlone ? reply : reply[0])
      const remainingMs = async (): Promise<number> =>
        endsMs - Number(await this.#engine.run(CLOCK, keys.slice(0, 1), [], renewalLimit(this.ttlMs)))
      if (isAlone) return { entries: [entry], token: undefined, remainingMs }
      return { ...viewFrom(reply.slice(2)), position: Number(reply[1]), token: undefined, remainingMs }
    })
  }

  async list(queue: string): Promise<readonly QueueEntry[]> {
    return entriesOf(await this.#run(LIST, queue, []))
  }

  async viewOf(queue: string, entry: QueueEntry): Promise<QueueView> {
    return viewFrom((await this.#run(VIEW, queue, [memberOf(entry)])) as readonly unknown[])
  }

  async waitFor(
    queue: string,
    entries: readonly QueueEntry[],
    event: EntryEvent,
    signal: AbortSignal,
  ): Promise<void> {
    await firstOf(entries, signal, async (entry, wake) => {
      const member = memberOf(entry)
      const unsubscribe = await this.#watch(queue, member, wake)
      const state = await this.#run(STATE, queue, [member]).catch((error: unknown) => {
        unsubscribe()
        throw error
      })
      const lastsMs = Number(state)
      if (lastsMs === 0 || (lastsMs < 0 && event === 'granted')) wake()
      // An entry that expires sends no notification.
      const timer = nodeTimers.after(lastsMs < 0 ? this.ttlMs : lastsMs, wake)
      return () => {
        timer.cancel()
        unsubscribe()
      }
    })
  }

  async markGranted(queue: string, entry: QueueEntry): Promise<void> {
    await this.#run(MARK_GRANTED, queue, [memberOf(entry)])
  }

  dequeue(queue: string, entry: QueueEntry): Promise<void> {
    // The strings of the enqueue are reused, because V8 has already flattened them for the driver.
    return this.#remove(this.#own.get(entry) ?? { entry, keys: keysOf(queue), member: memberOf(entry) })
  }

  async renew(): Promise<void> {
    const limit = renewalLimit(this.ttlMs)
    await Promise.all([this.#engine.ready(limit), this.#engine.ready({ ...limit, isRenewal: false })])
  }

  /** One script for each queue, since the queues may be on different shards. */
  renewEntries(entries: readonly OwnEntry[]): readonly Promise<boolean>[] {
    return renewByQueue(entries, async (queue, own) => {
      const args = [String(this.ttlMs), ...own.map(memberOf)]
      const gone = new Set(
        (await this.#engine.run(RENEW, keysOf(queue), args, renewalLimit(this.ttlMs))) as string[],
      )
      return (entry) => !gone.has(memberOf(entry))
    })
  }

  async close(): Promise<void> {
    await Promise.allSettled(this.#own.values().map((stored) => this.#remove(stored)))
  }

  /** Calls `wake` for each message about the entry, and when this session sends its removal. Returns the function that ends the watch. */
  async #watch(queue: string, member: string, wake: () => void): Promise<() => void> {
    const watches = this.#watches.get(member) ?? new Set()
    this.#watches.set(member, watches.add(wake))
    const forget = (): void => {
      if (watches.delete(wake) && watches.size === 0) this.#watches.delete(member)
    }

    try {
      const unsubscribe = await this.#engine.subscribe(`${keysOf(queue)[0]}:${member}`, wake)
      return () => {
        forget()
        unsubscribe()
      }
    } catch (error) {
      forget()
      throw error
    }
  }

  async #remove({ entry, keys, member }: StoredEntry): Promise<void> {
    try {
      const removal = this.#engine.run(DEQUEUE, keys, [member])
      // The next waiter's read then follows the removal on the same connection, so a handover takes one round trip instead of
      // two. Only that read grants the lock. If it runs first, the waiter watches the entry again.
      for (const wake of this.#watches.get(member) ?? []) wake()
      await removal
    } finally {
      this.#own.delete(entry)
    }
  }

  #run(script: RedisScript, queue: string, args: readonly string[]): Promise<unknown> {
    return this.#engine.run(script, keysOf(queue), args)
  }
}

/** The hash tag puts the three keys of a queue into one Cluster slot. */
export function keysOf(queue: string): readonly string[] {
  const prefix = `fenbu:{${queue}}:`
  return [`${prefix}places`, `${prefix}ends`, `${prefix}passed`]
}

/** `9f86d081884c7d65@web-1%3A4711:exclusive`. The scripts take all that precedes the only colon for the id. */
function memberOf(entry: QueueEntry): string {
  const process = entry.process ? `@${encodeURIComponent(entry.process)}` : ''
  return `${entry.id}${process}:${labelOf(entry)}`
}

function viewFrom([rank, ...members]: readonly unknown[]): QueueView {
  return { entries: entriesOf(members), entriesAhead: Number(rank) }
}

export function entriesOf(members: unknown): readonly QueueEntry[] {
  return (members as readonly string[]).map((member) => {
    const [name, label] = member.split(':') as [string, string]
    const [id, process] = name.split('@') as [string, string?]
    return process ? { ...entryOf(id, label), process: decodeURIComponent(process) } : entryOf(id, label)
  })
}
