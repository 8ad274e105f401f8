import { andThen, assert, type Timer, type Waiter } from '../../platform/base/index.ts'

/**
 * When the next batch should start.
 * - `now`: a flush or a close waits for it, so it also ends a backoff.
 * - `soon`: at once, unless the database has failed.
 * - `after-pause`: events arrive faster than batches end, but do not fill one. A short pause lets more share its statements.
 */
export type Urgency = 'now' | 'soon' | 'after-pause'

/** The relay's access to the outbox table of one database, to the broker and to time. */
export interface RelayHost<Event> {
  /** Most events in one batch. */
  readonly batchSize: number
  /** A topic with this many bytes in late publishes gets no further ones. */
  readonly batchBytes: number
  /** Time after which a batch goes on without its pending publishes, in ms. */
  readonly lateMs: number
  /** Time after which a pending publish counts as failed, in ms. It is longer than `lateMs`. */
  readonly publishTimeoutMs: number
  nowMs(): number
  after(delayMs: number, callback: () => void): Timer
  idOf(event: Event): string
  topicOf(event: Event): string
  bytesOf(event: Event): number
  /** Asks for a call of `runBatch`, which may come before this returns. It is repeated only to raise the urgency to `now`. */
  requestBatch(urgency: Urgency): void
  /** Takes a work lease on due events of durably committed transactions, except those of `skippedTopics`. */
  leaseDue(skippedTopics: readonly string[], waiter: Waiter<readonly Event[]>): void
  /**
   * Whether an event that has been due since `dueMs` can be leased, or waits only for one of the `unfinished`
   * events of this relay. A lease and a backoff both make an event due later.
   */
  hasUntried(dueMs: number, unfinished: readonly Event[], waiter: Waiter<boolean>): void
  /** Resolves when the broker has confirmed the event. */
  publish(event: Event, waiter: Waiter): void
  /** Reports a publish that has not ended within `publishTimeoutMs`. Its result is then ignored. */
  timedOut(event: Event, startedMs: number): void
  remove(events: readonly Event[], waiter: Waiter): void
  /** Delays these events until a later poll, so that other events go first. */
  postpone(events: readonly Event[], waiter: Waiter): void
}

/** The publishes that one batch has started. */
interface Publishes<Event> {
  /** The number of the batch. */
  readonly batch: number
  readonly startedMs: number
  /** Those that have not ended. */
  readonly pending: Set<Event>
  /** Fires after `lateMs`, and then at the timeout. */
  timer: Timer
  /** Continues the batch. Undefined once that has gone on, which makes the pending publishes late. */
  resume: (() => void) | undefined
}

/** The calls of `flush` that begin with the same batch. */
interface Flush {
  readonly waiters: Waiter[]
  readonly firstBatch: number
  /** The time of the last of these calls. */
  calledMs: number
  /** The last batch whose publishes they wait for. It is set once all of their events have been leased. */
  lastBatch?: number
}

/** Number of batches after which a busy relay asks whether a flush has untried events, also in a backlog. */
const FLUSH_CHECK_BATCHES = 2
const FLUSH_CHECK_FULL_BATCHES = 8

/**
 * The message relay of the transactional outbox. A batch leases committed events, publishes them, and stores the results: it
 * deletes the confirmed events and postpones the failed ones. After a crash before that, they are published again.
 *
 * A broker may take until the timeout to fail an event, as when one queue has no leader, and the other events must not wait
 * for that. A batch therefore waits only `lateMs`. Its remaining publishes become late, and a later batch stores their results.
 */
export class Relay<Event> {
  /** Error of the last batch, if it failed. */
  problem: unknown
  readonly #host: RelayHost<Event>
  /** Those with a pending publish, oldest first. */
  readonly #publishing = new Set<Publishes<Event>>()
  /** Results that no batch has begun to store. */
  readonly #confirmed: Event[] = []
  readonly #failed: Event[] = []
  /** Oldest first. */
  readonly #flushes: Flush[] = []
  readonly #closeWaiters: Waiter[] = []
  #state: 'idle' | 'requested' | 'running' = 'idle'
  #batches = 0
  #isDue = false
  /** True if the batch in flight has probably left due events. */
  #isFull = false
  #isClosing = false
  #isStopped = false

  constructor(host: RelayHost<Event>) {
    this.#host = host
  }

  /** The start time and the topic of the oldest pending publish, and the number of pending ones in its batch. */
  get oldestPublish():
    | { readonly startedMs: number; readonly topic: string; readonly count: number }
    | undefined {
    const oldest = this.#oldest
    const [event] = oldest?.pending ?? []
    if (oldest === undefined || event === undefined) return undefined
    return { startedMs: oldest.startedMs, topic: this.#host.topicOf(event), count: oldest.pending.size }
  }

  /** True while a flush waits for a batch. */
  get isFlushing(): boolean {
    return this.#flushes.some(({ lastBatch }) => lastBatch === undefined)
  }

  /** Treats the batch in flight as full, so that the next one follows without a pause. */
  expectMore(): void {
    this.#isFull = true
  }

  /** Requests a batch, after the one in flight if there is any. */
  wake(): void {
    this.#isDue = true
    this.#advance('soon')
  }

  /** Runs the requested batch, or else a poll. Rejects after a failure of the database, but not after one of a publish. */
  runBatch(waiter: Waiter): void {
    assert(this.#state !== 'running', 'batches do not overlap')
    this.#state = 'running'
    this.#isDue = false
    this.#batches++
    this.#isFull = false
    let publishError: unknown
    let unstoredBatch: number | undefined

    const ended = (problem: unknown): void => {
      this.problem = problem
      this.#endFlushesBefore(unstoredBatch ?? this.#oldestBatch)
      this.#state = 'idle'
      this.#advance(this.#isFull ? 'soon' : 'after-pause')
    }
    const batch: Waiter = {
      resolve: () => {
        ended(publishError)
        waiter.resolve()
      },
      reject: (error) => {
        // A flush does not wait for the database to recover.
        for (const flush of this.#flushes)
          if (flush.firstBatch <= this.#batches) flush.lastBatch ??= this.#batches
        ended(error)
        waiter.reject(error)
      },
    }
    const stored = andThen(batch, () => {
      // A full batch suggests more events. Failed ones wait for a later poll.
      if (this.#isFull) this.#isDue = true
      if (this.#needsFlushCheck()) this.#checkFlushes(batch)
      else batch.resolve()
    })
    const leased = andThen<readonly Event[]>(batch, (events) => {
      this.#isFull ||= events.length === this.#host.batchSize
      this.#publish(this.#withoutKnown(events), (error) => {
        publishError = error
        unstoredBatch = this.#oldestBatch
        this.#storeResults(stored)
      })
    })

    if (this.#isClosing) leased.resolve([])
    else this.#host.leaseDue(this.#saturatedTopics(), leased)
  }

  /** Resolves when the events that are due now have been attempted, or else when the relay has no more work. */
  flush(waiter: Waiter): void {
    const firstBatch = this.#isDue ? this.#batches + 1 : this.#batches
    const calledMs = this.#host.nowMs()

    // Calls share their checks, but only until the first one can have begun.
    const last = this.#flushes.at(-1)
    if (this.#isDue && last?.firstBatch === firstBatch) {
      last.waiters.push(waiter)
      last.calledMs = calledMs
    } else this.#flushes.push({ waiters: [waiter], firstBatch, calledMs })
    this.#hurry()
  }

  /** Requests a batch, and flushes. Unlike after `wake`, that batch already sees `isFlushing`. */
  flushDue(waiter: Waiter): void {
    this.#isDue = true
    this.flush(waiter)
  }

  /** Leases no more events. Resolves when all publishes have ended, and a batch has tried to store their results. */
  close(waiter: Waiter): void {
    this.#isClosing = true
    this.#closeWaiters.push(waiter)
    this.#hurry()
  }

  /** Abandons all publishes and results, and requests no more batches. The events are due again after their work lease. */
  stop(): void {
    this.#isClosing = true
    this.#isStopped = true
    this.#confirmed.length = 0
    this.#failed.length = 0
    if (this.#state === 'requested') this.#state = 'idle'

    const abandoned = [...this.#publishing]
    this.#publishing.clear()
    for (const { pending, timer, resume } of abandoned) {
      pending.clear()
      timer.cancel()
      resume?.()
    }
    this.#advance('now')
  }

  get #oldest(): Publishes<Event> | undefined {
    return this.#publishing.values().next().value
  }

  /** The number of the oldest batch with a pending publish, or else of the next batch. */
  get #oldestBatch(): number {
    return this.#oldest?.batch ?? this.#batches + 1
  }

  #hurry(): void {
    if (this.#state === 'requested') this.#host.requestBatch('now')
    else this.#advance('now')
  }

  /** Between batches: requests the next one if there is work, and otherwise ends the flushes and closes that may end. */
  #advance(urgency: Urgency): void {
    if (this.#state !== 'idle') return

    const hasWork = this.#isClosing ? this.#confirmed.length + this.#failed.length > 0 : this.#isDue
    if (hasWork) {
      this.#state = 'requested'
      this.#host.requestBatch(this.#isClosing || this.#flushes.length > 0 ? 'now' : urgency)
      return
    }

    // The end of a late publish requests a batch.
    if (this.#publishing.size > 0) return
    for (const waiter of this.#flushes.splice(0).flatMap(({ waiters }) => waiters)) waiter.resolve()
    for (const waiter of this.#closeWaiters.splice(0)) waiter.resolve()
  }

  /** The oldest flush that has had its first batch, and may have untried events. */
  #openFlush(): Flush | undefined {
    return this.#flushes.find((flush) => flush.lastBatch === undefined && flush.firstBatch <= this.#batches)
  }

  /** A relay that runs out of work ends its flushes without a check. Under steady traffic it never does. */
  #needsFlushCheck(): boolean {
    const flush = this.#openFlush()
    if (flush === undefined) return false
    if (!this.#isDue) return this.#publishing.size > 0

    const batches = this.#batches - flush.firstBatch + 1
    return batches % (this.#isFull ? FLUSH_CHECK_FULL_BATCHES : FLUSH_CHECK_BATCHES) === 0
  }

  /** Sets `lastBatch` of the flushes without untried events. Those of one flush belong to all later ones too. */
  #checkFlushes(batch: Waiter): void {
    const flush = this.#openFlush()
    if (flush === undefined || this.#isClosing) {
      batch.resolve()
      return
    }

    const checked = andThen<boolean>(batch, (hasUntried) => {
      if (hasUntried) return batch.resolve()
      // The next batch may be the last. A caller without later events then finds the relay idle.
      flush.lastBatch = this.#isDue ? this.#batches + 1 : this.#batches
      this.#checkFlushes(batch)
    })
    this.#host.hasUntried(flush.calledMs, [...this.#pendingEvents(), ...this.#confirmed], checked)
  }

  /** A flush does not wait for later batches: with a topic that never answers, some publishes are always pending. */
  #endFlushesBefore(batch: number): void {
    for (const flush of this.#flushes.splice(0)) {
      if (flush.lastBatch === undefined || flush.lastBatch >= batch) this.#flushes.push(flush)
      else for (const waiter of flush.waiters) waiter.resolve()
    }
  }

  #pendingEvents(): readonly Event[] {
    return [...this.#publishing].flatMap(({ pending }) => [...pending])
  }

  /** The topics with a whole batch of late publishes. Leasing no more of their events bounds the memory. */
  #saturatedTopics(): readonly string[] {
    const host = this.#host
    const loads = new Map<string, { readonly events: number; readonly bytes: number }>()
    for (const event of this.#pendingEvents()) {
      const topic = host.topicOf(event)
      const { events = 0, bytes = 0 } = loads.get(topic) ?? {}
      loads.set(topic, { events: events + 1, bytes: bytes + host.bytesOf(event) })
    }
    return [...loads].flatMap(([topic, { events, bytes }]) =>
      events >= host.batchSize || bytes >= host.batchBytes ? topic : [],
    )
  }

  /** Leaves out the events of late publishes, which are leased again when their work lease has expired. */
  #withoutKnown(events: readonly Event[]): readonly Event[] {
    const known = [...this.#pendingEvents(), ...this.#confirmed, ...this.#failed]
    if (known.length === 0) return events

    const ids = new Set(known.map((event) => this.#host.idOf(event)))
    return events.filter((event) => !ids.has(this.#host.idOf(event)))
  }

  /** Calls `next` with the first error, if any, when all these publishes have ended or have become late. */
  #publish(events: readonly Event[], next: (error: unknown) => void): void {
    if (events.length === 0 || this.#isStopped) {
      next(undefined)
      return
    }

    const host = this.#host
    let firstError: unknown
    const publishes: Publishes<Event> = {
      batch: this.#batches,
      startedMs: host.nowMs(),
      pending: new Set(events),
      timer: host.after(host.lateMs, () => this.#becameLate(publishes)),
      resume: () => {
        publishes.resume = undefined
        next(firstError)
      },
    }
    this.#publishing.add(publishes)

    for (const event of events)
      host.publish(event, {
        resolve: () => this.#publishEnded(publishes, event, this.#confirmed),
        reject: (error) => {
          firstError ??= error
          this.#publishEnded(publishes, event, this.#failed)
        },
      })
  }

  #becameLate(publishes: Publishes<Event>): void {
    const host = this.#host
    publishes.timer = host.after(host.publishTimeoutMs - host.lateMs, () => {
      for (const event of publishes.pending) {
        host.timedOut(event, publishes.startedMs)
        this.#publishEnded(publishes, event, this.#failed)
      }
    })
    publishes.resume?.()
  }

  #publishEnded(publishes: Publishes<Event>, event: Event, results: Event[]): void {
    // The publish has timed out, or the relay was stopped.
    if (!publishes.pending.delete(event)) return

    results.push(event)
    const isLast = publishes.pending.size === 0
    if (isLast) {
      publishes.timer.cancel()
      this.#publishing.delete(publishes)
    }

    if (publishes.resume === undefined) this.wake()
    else if (isLast) publishes.resume()
  }

  /** After a failure the results are lost, and their events are due again when their work lease ends. */
  #storeResults(batch: Waiter): void {
    const confirmed = this.#confirmed.splice(0)
    const failed = this.#failed.splice(0)
    const removed = andThen(batch, () =>
      failed.length > 0 ? this.#host.postpone(failed, batch) : batch.resolve(),
    )

    if (confirmed.length > 0) this.#host.remove(confirmed, removed)
    else removed.resolve()
  }
}
