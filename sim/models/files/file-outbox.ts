import { Relay, type RelayHost } from '../../../src/outbox/core/index.ts'
import type { Timer } from '../../../src/platform/base/index.ts'
import { andThen, type Waiter } from '../../../src/platform/base/index.ts'
import { BROKER } from './files-types.ts'
import type { Lifetime } from './lifetime.ts'
import type { OpenFile } from './open-file.ts'
import { type OutboxRow, withOutbox } from './tables.ts'

/** As in production, the work lease may expire while its events are being sent. */
const LEASE_MS = 80
const POSTPONED_MS = 30
/** Poll interval for events abandoned by other processes. */
const POLL_MS = 200
/** An event's topic follows from its id. The client of topic 0 fails a publish after `SEND_MS`; that of topic 1 never does. */
const TOPICS = 2
const SEND_MS = 100

/** The relay keeps the errors of a batch in `problem`. */
const IGNORED: Waiter = { resolve() {}, reject() {} }

interface Unconfirmed {
  readonly waiter: Waiter
  readonly sentMs: number
}

/** The outbox table and the broker, as seen by one process's production relay. */
export class FileOutbox implements RelayHost<number> {
  readonly batchSize = 6
  readonly batchBytes: number = Number.POSITIVE_INFINITY
  readonly lateMs = 15
  readonly publishTimeoutMs = 150
  readonly relay: Relay<number> = new Relay(this)
  readonly #lifetime: Lifetime
  readonly #file: OpenFile
  readonly #unconfirmed = new Map<number, Unconfirmed>()
  /** The confirmed events that the relay has not yet tried to delete. */
  readonly #confirmed = new Set<number>()
  #polledMs = 0

  constructor(lifetime: Lifetime, file: OpenFile) {
    this.#lifetime = lifetime
    this.#file = file
  }

  tick(): void {
    const nowMs = this.nowMs()
    for (const [id, { waiter, sentMs }] of [...this.#unconfirmed]) {
      if (this.topicOf(id) !== '0' || nowMs - sentMs < SEND_MS) continue
      this.#unconfirmed.delete(id)
      this.#lifetime.saw('late publish failed')
      waiter.reject('no answer')
    }

    if (nowMs - this.#polledMs < POLL_MS) return
    this.#polledMs = nowMs
    this.relay.wake()
  }

  confirmed(id: number): void {
    const publish = this.#unconfirmed.get(id)
    if (publish === undefined) return

    if (this.nowMs() - publish.sentMs > this.lateMs) this.#lifetime.saw('late publish confirmed')
    this.#unconfirmed.delete(id)
    this.#confirmed.add(id)
    publish.waiter.resolve()
  }

  nowMs(): number {
    return this.#lifetime.machine.host.monotonicMs
  }

  after(delayMs: number, callback: () => void): Timer {
    return this.#lifetime.after(delayMs, callback)
  }

  idOf(id: number): string {
    return String(id)
  }

  topicOf(id: number): string {
    return String(id % TOPICS)
  }

  bytesOf(): number {
    return 1
  }

  hasUntried(): void {
    this.#lifetime.machine.run.violated('a relay looks for untried events only for a flush')
  }

  requestBatch(): void {
    this.relay.runBatch(IGNORED)
  }

  leaseDue(skippedTopics: readonly string[], waiter: Waiter<readonly number[]>): void {
    if (skippedTopics.length > 0) this.#lifetime.saw('topic skipped')

    let taken: number[] = []
    const claim = (rows: readonly OutboxRow[]): readonly OutboxRow[] => {
      const nowMs = this.nowMs()
      taken = []
      for (const { id, dueMs } of rows) {
        const isWanted = dueMs <= nowMs && !skippedTopics.includes(this.topicOf(id))
        if (isWanted && taken.push(id) === this.batchSize) break
      }
      return taken.length === 0 ? rows : dueAt(rows, taken, nowMs + LEASE_MS)
    }
    const leased = andThen(waiter, () => {
      if (taken.length === this.batchSize) this.#lifetime.saw('full batch')
      if (taken.some((id) => this.#unconfirmed.has(id))) this.#lifetime.saw('late publish leased again')
      waiter.resolve(taken)
    })
    this.#change(claim, leased)
  }

  publish(id: number, waiter: Waiter): void {
    const { run, host } = this.#lifetime.machine
    if (this.#unconfirmed.has(id) || this.#confirmed.has(id))
      run.violated('a relay repeats only a failed publish', `sale ${id}`)
    // A topic is skipped once it has a whole batch pending, so one more batch is the most that can be added.
    if (this.#unconfirmed.size >= 2 * this.batchSize * TOPICS) run.violated('pending publishes are bounded')

    this.#unconfirmed.set(id, { waiter, sentMs: this.nowMs() })
    if (this.#lifetime.reaches()) host.send(BROKER, { type: 'publish', id })
  }

  timedOut(id: number): void {
    this.#lifetime.saw('late publish timed out')
    this.#unconfirmed.delete(id)
  }

  remove(ids: readonly number[], waiter: Waiter): void {
    for (const id of ids) this.#confirmed.delete(id)
    this.#change((rows) => rows.filter(({ id }) => !ids.includes(id)), waiter)
  }

  postpone(ids: readonly number[], waiter: Waiter): void {
    this.#lifetime.saw('event postponed')
    this.#change((rows) => dueAt(rows, ids, this.nowMs() + POSTPONED_MS), waiter)
  }

  #change(change: (rows: readonly OutboxRow[]) => readonly OutboxRow[], waiter: Waiter): void {
    const statement = () =>
      this.#file.update((tables) => {
        const rows = change(tables.outbox)
        return rows === tables.outbox ? tables : withOutbox(tables, rows)
      })
    this.#file.participant.change(statement, waiter)
  }
}

function dueAt(rows: readonly OutboxRow[], ids: readonly number[], dueMs: number): readonly OutboxRow[] {
  return rows.map((row) => (ids.includes(row.id) ? { id: row.id, dueMs } : row))
}
