import { nodeTimers, type RedisEngine, type RedisScript } from '../../../engines/index.ts'
import { type EntryEvent, entryOf, labelOf, lockError, type QueueEntry } from '../../core/index.ts'
import type { Enqueued, LockSession } from '../../session/lock-session.ts'
import { firstOf } from '../first-event.ts'
import { renewalLimit } from '../renewal-limit.ts'
import { DEQUEUE, ENQUEUE, LIST, MARK_GRANTED, RENEW, STATE } from './scripts.ts'

const UNUSED_QUEUES_MIN = 1_000

/** An entry of this session. */
interface OwnEntry {
  readonly id: string
  readonly member: string
  /** True until the enqueue is confirmed. */
  isEnqueueing: boolean
}

/** A queue in which this session has entries, or had some since the last renewal. */
interface OwnQueue {
  readonly keys: readonly string[]
  entries: readonly OwnEntry[]
}

/**
 * Redis has no sessions: each entry has an expiry time, which renewals extend. There are no fencing tokens, because a
 * restart or a failover can lose the last writes, and a counter would then repeat values.
 */
export class RedisLockSession implements LockSession {
  readonly ttlMs: number
  readonly tokenDomain = undefined
  readonly records = undefined
  readonly #engine: RedisEngine
  /**
   * Own entries by queue. An entry is renewed from the moment it is sent, since its TTL runs before the reply arrives.
   */
  readonly #own = new Map<string, OwnQueue>()
  /** Size of `#own` at which unused queues are forgotten without waiting for a renewal. */
  #queuesMax = UNUSED_QUEUES_MIN
  #ended: (reason: Error) => void = () => {}

  constructor(engine: RedisEngine, ttlMs: number) {
    this.#engine = engine
    this.ttlMs = ttlMs
  }

  async enqueue(queue: string, entry: QueueEntry): Promise<Enqueued> {
    const ownQueue = this.#ownQueue(queue)
    const own = { id: entry.id, member: memberOf(entry), isEnqueueing: true }
    ownQueue.entries = [...ownQueue.entries.filter(({ id }) => id !== own.id), own]
    const members = (await this.#engine.run(ENQUEUE, ownQueue.keys, [
      own.member,
      String(this.ttlMs),
    ])) as readonly string[]
    own.isEnqueueing = false
    return { entries: members.length === 1 ? [entry] : entriesOf(members), token: undefined }
  }

  async list(queue: string): Promise<readonly QueueEntry[]> {
    return entriesOf(await this.#run(LIST, queue, []))
  }

  async waitFor(
    queue: string,
    entries: readonly QueueEntry[],
    event: EntryEvent,
    signal: AbortSignal,
  ): Promise<void> {
    await firstOf(entries, signal, async (entry, wake) => {
      const member = memberOf(entry)
      const unsubscribe = await this.#engine.subscribe(`${keysOf(queue)[0]}:${member}`, wake)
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

  async dequeue(queue: string, entry: QueueEntry): Promise<void> {
    const own = this.#ownQueue(queue)
    own.entries = own.entries.filter(({ id }) => id !== entry.id)
    await this.#engine.run(DEQUEUE, own.keys, [memberOf(entry)])
  }

  async renew(): Promise<void> {
    this.#forgetUnused()
    const queues = [...this.#own].map(([queue, own]) => this.#renew(queue, own))
    await Promise.all(queues.length > 0 ? queues : [this.#engine.ready(renewalLimit(this.ttlMs))])
  }

  onEnd(listener: (reason: Error) => void): void {
    this.#ended = listener
  }

  async close(): Promise<void> {
    const entries = [...this.#own].flatMap(([queue, own]) =>
      entriesOf(own.entries.map(({ member }) => member)).map((entry) => this.dequeue(queue, entry)),
    )
    await Promise.allSettled(entries)
  }

  /** A queue is kept after its last entry, since most locks are taken again soon. */
  #ownQueue(queue: string): OwnQueue {
    const known = this.#own.get(queue)
    if (known) return known
    if (this.#own.size >= this.#queuesMax) this.#forgetUnused()
    const own = { keys: keysOf(queue), entries: [] }
    this.#own.set(queue, own)
    return own
  }

  #forgetUnused(): void {
    for (const [queue, { entries }] of this.#own) if (entries.length === 0) this.#own.delete(queue)
    this.#queuesMax = 2 * this.#own.size + UNUSED_QUEUES_MIN
  }

  async #renew(queue: string, { keys, entries }: OwnQueue): Promise<void> {
    const args = [String(this.ttlMs), ...entries.map(({ member }) => member)]
    const gone = new Set((await this.#engine.run(RENEW, keys, args, renewalLimit(this.ttlMs))) as string[])
    const lost = this.#own
      .get(queue)
      ?.entries.find(({ member, isEnqueueing }) => !isEnqueueing && gone.has(member))?.member
    if (lost === undefined) return
    const reason = lockError(
      'LOCK_LOST',
      `${this.#engine.url}: the entry ${lost} in the queue ${queue} has expired`,
    )
    this.#ended(reason)
    throw reason
  }

  #run(script: RedisScript, queue: string, args: readonly string[]): Promise<unknown> {
    return this.#engine.run(script, keysOf(queue), args)
  }
}

/** The hash tag puts the three keys of a queue into one Cluster slot. */
function keysOf(queue: string): readonly string[] {
  const prefix = `fenbu:{${queue}}:`
  return [`${prefix}places`, `${prefix}ends`, `${prefix}passed`]
}

function memberOf(entry: QueueEntry): string {
  return `${entry.id}:${labelOf(entry)}`
}

function entriesOf(members: unknown): readonly QueueEntry[] {
  return (members as readonly string[]).map((member) => {
    const [id, label] = member.split(':') as [string, string]
    return entryOf(id, label)
  })
}
