import type { RedisEngine, RedisScript } from '../../../engines/index.ts'
import { type EntryEvent, entryOf, labelOf, lockError, type QueueEntry } from '../../core/index.ts'
import type { Enqueued, LockSession } from '../../session/lock-session.ts'
import { firstOf } from '../first-event.ts'
import { renewalLimit } from '../renewal-limit.ts'
import { DEQUEUE, ENQUEUE, LIST, MARK_GRANTED, RENEW, STATE } from './scripts.ts'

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
  readonly #own = new Map<string, Set<string>>()
  /** Entries whose enqueue is not confirmed yet. */
  readonly #enqueueing = new Set<string>()
  #ended: (reason: Error) => void = () => {}

  constructor(engine: RedisEngine, ttlMs: number) {
    this.#engine = engine
    this.ttlMs = ttlMs
  }

  async enqueue(queue: string, entry: QueueEntry): Promise<Enqueued> {
    const member = memberOf(entry)
    this.#own.set(queue, (this.#own.get(queue) ?? new Set()).add(member))
    this.#enqueueing.add(member)
    const entries = await this.#run(ENQUEUE, queue, [member, String(this.ttlMs)])
    this.#enqueueing.delete(member)
    return { entries: entriesOf(entries), token: undefined }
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
      const timer = setTimeout(wake, lastsMs < 0 ? this.ttlMs : lastsMs)
      return () => {
        clearTimeout(timer)
        unsubscribe()
      }
    })
  }

  async markGranted(queue: string, entry: QueueEntry): Promise<void> {
    await this.#run(MARK_GRANTED, queue, [memberOf(entry)])
  }

  async dequeue(queue: string, entry: QueueEntry): Promise<void> {
    const own = this.#own.get(queue)
    own?.delete(memberOf(entry))
    if (own?.size === 0) this.#own.delete(queue)
    this.#enqueueing.delete(memberOf(entry))
    await this.#run(DEQUEUE, queue, [memberOf(entry)])
  }

  async renew(): Promise<void> {
    const queues = [...this.#own].map(([queue, members]) => this.#renew(queue, members))
    await Promise.all(queues.length > 0 ? queues : [this.#engine.ready(renewalLimit(this.ttlMs))])
  }

  onEnd(listener: (reason: Error) => void): void {
    this.#ended = listener
  }

  async close(): Promise<void> {
    const entries = [...this.#own].flatMap(([queue, members]) =>
      entriesOf([...members]).map((entry) => this.dequeue(queue, entry)),
    )
    await Promise.allSettled(entries)
  }

  async #renew(queue: string, members: ReadonlySet<string>): Promise<void> {
    const args = [String(this.ttlMs), ...members]
    const gone = (await this.#engine.run(
      RENEW,
      keysOf(queue),
      args,
      renewalLimit(this.ttlMs),
    )) as readonly string[]
    const lost = gone.find((member) => members.has(member) && !this.#enqueueing.has(member))
    if (lost === undefined) return
    const reason = lockError(
      'LOCK_LOST',
      `${this.#engine.url}: the entry ${lost} in the queue ${queue} has expired`,
    )
    this.#ended(reason)
    throw reason
  }

  async #run(script: RedisScript, queue: string, args: readonly string[]): Promise<unknown> {
    return await this.#engine.run(script, keysOf(queue), args)
  }
}

/** The hash tag puts the three keys of a queue into one Cluster slot. */
function keysOf(queue: string): readonly string[] {
  return ['places', 'ends', 'passed'].map((part) => `fenbu:{${queue}}:${part}`)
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
