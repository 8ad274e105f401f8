import type { VirtualTime } from '../../sim/simulator/index.ts'
import type { EntryEvent, QueueEntry, RecordStore, VersionedRecord } from '../../src/lock/core/index.ts'
import { lockError, refusesTryLock } from '../../src/lock/core/index.ts'
import type { Enqueued, LockEngine, NotifyingSession } from '../../src/lock/session/lock-session.ts'
import type { FenbuError, Random } from '../../src/platform/base/index.ts'
import type { SimulatedProcess } from './simulated-process.ts'

interface StoredEntry extends QueueEntry {
  readonly session: SimulatedSession
  readonly token: bigint
  passed: boolean
}

interface Watch {
  readonly queue: string
  readonly ids: readonly string[]
  readonly event: EntryEvent
  wake(): void
}

/** What goes wrong with one request. */
type Fate = 'answered' | 'request lost' | 'reply lost' | 'late'

const DELAY_MS_MAX = 20
const CALL_TIMEOUT_MS = 100

/** A server that keeps queues and records, as ZooKeeper does, in virtual time and over a network that loses and delays. */
export class SimulatedEngine {
  readonly time: VirtualTime
  readonly random: Random
  /** Share of requests that something happens to, of 100. */
  faults = 0
  /** Requests that arrived. */
  requests = 0
  uncertain = 0
  expired = 0
  readonly #queues = new Map<string, StoredEntry[]>()
  readonly #watches = new Set<Watch>()
  readonly #records = new Map<string, VersionedRecord>()
  #tokens = 0n

  constructor(time: VirtualTime, random: Random) {
    this.time = time
    this.random = random
  }

  /** All holders and waiters. */
  get entries(): readonly QueueEntry[] {
    return [...this.#queues.values()].flat()
  }

  openedBy(process: SimulatedProcess): LockEngine {
    return {
      url: 'simulated:',
      open: async (ttlMs) => {
        const session = new SimulatedSession(this, process, ttlMs)
        await session.renew()
        return session
      },
      close: async () => {},
    }
  }

  fault(): Fate {
    if (this.random.uint32() % 100 >= this.faults) return 'answered'
    this.uncertain++
    return (['request lost', 'reply lost', 'late'] as const)[this.random.uint32() % 3]!
  }

  enqueue(session: SimulatedSession, queue: string, entry: QueueEntry): Enqueued {
    const entries = this.#queues.get(queue) ?? []
    this.#queues.set(queue, entries)
    let own = entries.find(({ id }) => id === entry.id)
    if (own === undefined) {
      own = { ...entry, session, token: ++this.#tokens, passed: false }
      entries.push(own)
    }
    return { entries: this.list(queue), token: own.token }
  }

  list(queue: string): readonly QueueEntry[] {
    return (this.#queues.get(queue) ?? []).map(({ id, kind, permits }) => ({ id, kind, permits }))
  }

  watch(watch: Watch): void {
    this.#watches.add(watch)
    this.#tell()
  }

  markGranted(queue: string, id: string): void {
    const entry = this.#queues.get(queue)?.find((each) => each.id === id)
    if (entry) entry.passed = true
    this.#tell()
  }

  dequeue(isLeaving: (entry: StoredEntry) => boolean): void {
    for (const [queue, entries] of this.#queues)
      this.#queues.set(
        queue,
        entries.filter((entry) => !isLeaving(entry)),
      )
    this.#tell()
  }

  load(key: string): VersionedRecord | undefined {
    return this.#records.get(key)
  }

  store(key: string, text: string, version: string | undefined): string | undefined {
    if (this.#records.get(key)?.version !== version) return undefined
    const next = String(Number(version ?? 0) + 1)
    this.#records.set(key, { text, version: next })
    return next
  }

  #tell(): void {
    for (const watch of [...this.#watches]) {
      const { queue, ids, event, wake } = watch
      const entries = this.#queues.get(queue) ?? []
      const stays = (id: string): boolean =>
        entries.some((entry) => entry.id === id && !(event === 'granted' && entry.passed))
      if (ids.every(stays)) continue
      this.#watches.delete(watch)
      wake()
    }
  }
}

/** Requests of a session arrive in their order. */
class SimulatedSession implements NotifyingSession {
  readonly ttlMs: number
  readonly tokenDomain = 'simulated'
  readonly records: RecordStore = {
    load: (key) => this.#ask(() => this.#engine.load(key)),
    store: (key, text, version) => this.#ask(() => this.#engine.store(key, text, version)),
  }
  readonly #engine: SimulatedEngine
  readonly #process: SimulatedProcess
  #heardAtMs: number
  #over = false
  #lastArrivalMs = 0
  #onEnd: (reason: Error) => void = () => {}

  constructor(engine: SimulatedEngine, process: SimulatedProcess, ttlMs: number) {
    this.#engine = engine
    this.#process = process
    this.ttlMs = ttlMs
    this.#heardAtMs = engine.time.nowMs
    this.#expireLater()
  }

  enqueue(queue: string, entry: QueueEntry, { isTry = false } = {}): Promise<Enqueued> {
    return this.#ask(() => {
      const entries = this.#engine.list(queue)
      if (isTry && refusesTryLock(entries, entry)) return { entries, token: undefined }
      return this.#engine.enqueue(this, queue, entry)
    })
  }

  list(queue: string): Promise<readonly QueueEntry[]> {
    return this.#ask(() => this.#engine.list(queue))
  }

  async viewOf(queue: string) {
    return { entries: await this.list(queue) }
  }

  async waitFor(
    queue: string,
    entries: readonly QueueEntry[],
    event: EntryEvent,
    signal: AbortSignal,
  ): Promise<void> {
    const ids = entries.map(({ id }) => id)
    const moved = new Promise<void>((resolve, reject) => {
      signal.addEventListener('abort', () => reject(signal.reason))
      const wake = (): void => void this.#engine.time.after(this.#delayMs(), () => this.#process.run(resolve))
      this.#ask(() => this.#engine.watch({ queue, ids, event, wake })).catch(reject)
    })
    await moved
  }

  markGranted(queue: string, { id }: QueueEntry): Promise<void> {
    return this.#ask(() => this.#engine.markGranted(queue, id))
  }

  dequeue(_queue: string, { id }: QueueEntry): Promise<void> {
    return this.#ask(() => this.#engine.dequeue((entry) => entry.id === id))
  }

  renew(): Promise<void> {
    return this.#ask(() => undefined)
  }

  onEnd(listener: (reason: Error) => void): void {
    this.#onEnd = listener
  }

  async close(): Promise<void> {
    await this.#ask(() => this.#engine.dequeue((entry) => entry.session === this)).catch(() => {})
  }

  #ask<Reply>(action: () => Reply): Promise<Reply> {
    const { time } = this.#engine
    const fault = this.#engine.fault()
    return new Promise<Reply>((resolve, reject) => {
      const answer = (settle: () => void, delayMs: number): void =>
        void time.after(delayMs, () => this.#process.run(settle))
      const lost = (): void => reject(unanswered())
      const arriveAtMs = Math.max(this.#lastArrivalMs, time.nowMs + this.#delayMs())
      if (fault === 'request lost') return answer(lost, CALL_TIMEOUT_MS)
      // The caller gets an unknown outcome before the request reaches the server.
      const late = fault === 'late' ? CALL_TIMEOUT_MS : 0
      if (late > 0) answer(lost, CALL_TIMEOUT_MS / 2)
      this.#lastArrivalMs = arriveAtMs + late
      time.after(this.#lastArrivalMs - time.nowMs, () => {
        this.#engine.requests++
        if (this.#over) return answer(() => this.#ended(reject), this.#delayMs())
        this.#heardAtMs = time.nowMs
        const reply = action()
        if (fault === 'answered') answer(() => resolve(reply), this.#delayMs())
        else answer(lost, CALL_TIMEOUT_MS)
      })
    })
  }

  #ended(reject: (reason: Error) => void): void {
    const reason = lockError('LOCK_LOST', 'the server does not know the session')
    this.#onEnd(reason)
    reject(reason)
  }

  #expireLater(): void {
    const { time } = this.#engine
    time.after(Math.max(0, this.#heardAtMs + this.ttlMs - time.nowMs), () => {
      if (time.nowMs < this.#heardAtMs + this.ttlMs) return this.#expireLater()
      this.#over = true
      this.#engine.expired++
      this.#engine.dequeue((entry) => entry.session === this)
    })
  }

  #delayMs(): number {
    return 1 + (this.#engine.random.uint32() % DELAY_MS_MAX)
  }
}

function unanswered(): FenbuError {
  return lockError('LOCK_UNREACHABLE', 'no reply', { outcome: 'unknown' })
}
