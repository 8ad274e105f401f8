import { describeError, isFenbuError, shown, withTimeout } from '../../platform/base/index.ts'
import type { TableDatabase } from '../../platform/sql/internal.ts'
import {
  type EventRow,
  ensureTable,
  failureColumns,
  IN_PROBLEM_LIST,
  txError,
  WritableCheck,
  withSession,
} from '../../platform/sql/internal.ts'
import { workLeaseMsOf } from '../log/work-lease.ts'
import type { TransactionWorld } from '../world.ts'
import { BacklogMonitor } from './backlog-monitor.ts'
import { BATCH_ADVICE, type BatchLimits, bytesOf, candidatesAfter } from './batch-limit.ts'
import { EventPublisher } from './event-publisher.ts'
import type { EventSource } from './event-source.ts'
import { EventStore, type EventTableName, type TopicBacklog } from './event-store.ts'
import { type EventTopic, topicCheckOf } from './event-topic.ts'
import { EventTraces } from './event-traces.ts'
import { FailedEvents } from './failed-events.ts'
import { KeyedEvents, type KeyedEventsSetup } from './keyed-events.ts'
import { type PollOptions, RelayTask } from './relay-task.ts'
import { idsOf, oldestDueSql, type Selection, selectionValues } from './sql/event-sql.ts'
import { configureStore } from './stored-event.ts'
import { relayedTopicsOf, withTopicName } from './stored-topic.ts'

const TABLE = 'fenbu_outbox'

/** Times for which `close` waits for the broker's confirms, and then for the database, in ms. */
const CLOSE_CONFIRM_MS = 1_000
const CLOSE_STORE_MS = 2_000
/** Poll intervals for which an idle poll of both tables replaces that of `fenbu_event`. The timers of the two relays are not exactly in step. */
const KEYED_POLL_SLACK = 1.1

export interface TableRelayOptions extends PollOptions, BatchLimits {
  /** Duration of a coordinator lease, from which that of a work lease follows. */
  readonly leaseMs: number
  /** False to publish nothing. The waiting events are still measured. */
  readonly relay?: boolean
}

/**
 * Publishes the outbox of one database: connects a relay to the table `fenbu_outbox` and to the topics. Events with a key, a
 * delay or headers have a table and a relay of their own.
 */
export class TableRelay {
  readonly #database: TableDatabase
  readonly #topics: ReadonlyMap<string, EventTopic>
  readonly #world: TransactionWorld
  readonly #store: EventStore
  readonly #failures: FailedEvents
  readonly #publisher: EventPublisher
  readonly #monitor: BacklogMonitor
  readonly #relay: RelayTask<EventRow>
  readonly #keyed: KeyedEvents
  readonly #writable: WritableCheck
  readonly #traces = EventTraces.find()
  readonly #isRelaying: boolean
  /** See `candidatesAfter`. */
  #candidates: number
  /** False while the tables of `#keyed` are not known to exist. */
  #hasKeyedTables = false
  #isPolling = false
  /** Start of the last `#pollBoth` that has read `fenbu_event`. */
  #keyedPolledMs = Number.NEGATIVE_INFINITY
  #hasPollFailed = false

  constructor(
    database: TableDatabase,
    topics: ReadonlyMap<string, EventTopic>,
    options: TableRelayOptions,
    world: TransactionWorld,
  ) {
    const { batchSize, batchBytes, relay = true } = options
    const workLeaseMs = workLeaseMsOf(options.leaseMs)
    const handles = [...topics.values()]
    this.#database = database
    this.#isRelaying = relay
    this.#candidates = batchSize
    this.#topics = topics
    this.#world = world
    this.#store = new EventStore(database)
    this.#writable = new WritableCheck(database, world.clock, IN_PROBLEM_LIST)
    this.#failures = new FailedEvents(this.#store, options.pollMs, world)
    this.#publisher = new EventPublisher(topics, this.#failures, this.#traces, world.clock)
    const tables = (): readonly EventTableName[] => (this.#hasKeyedTables ? [TABLE, 'fenbu_event'] : [TABLE])
    this.#monitor = new BacklogMonitor(this.#store, this.#failures, tables, handles, relay, world)
    const source: EventSource<EventRow> = {
      batchSize,
      batchBytes,
      mayHaveDue: (signal) => this.#pollBoth(tables(), signal),
      leaseDue: async (signal, skipped, isFlushing) => {
        if (this.#writable.isDue) await this.#writable.run(this.#store.nameOf(TABLE), signal)
        const selection = this.#select(skipped, isFlushing)
        if (selection === undefined) return []

        const limits = { events: this.#candidates, bytes: batchBytes }
        const { rows, hasMore } = await this.#store.withTable(
          this.#store.nameOf(TABLE),
          (session, table) => this.#store.events.leaseDue(session, table, selection, limits, workLeaseMs),
          signal,
        )
        if (hasMore) this.#relay.expectMore()
        if (rows.length > 0) this.#candidates = candidatesAfter(rows, options)
        return rows.map(withTopicName)
      },
      hasUntried: (dueMs, _unfinished, signal) =>
        this.#hasDue(this.#selectDueSince(dueMs, batchSize), signal),
      bytesOf: (row) => bytesOf([row]),
      publish: (row) => this.#publisher.publish(row),
      remove: (rows, signal) => this.#store.remove(this.#store.nameOf(TABLE), idsOf(rows), signal),
      postpone: (rows, signal) => this.#failures.postpone(TABLE, rows, signal),
      firstRowOf: (row) => row,
      destinationOf: (topic) => this.#publisher.destinationOf(topic),
      timedOut: (row, error, startedMs) => this.#failures.failed(row, error, startedMs),
    }
    this.#relay = new RelayTask(source, options, world)
    const setup: KeyedEventsSetup = {
      ...options,
      select: (skipped, isFlushing) => this.#select(skipped, isFlushing),
      selectDueSince: (dueMs) => this.#selectDueSince(dueMs, batchSize),
      destinationOf: source.destinationOf,
      store: this.#store,
      workLeaseMs,
      failures: this.#failures,
      // Its own poll is needed only while the other relay is busy or failing, and so misses its idle polls.
      mayHaveDue: () => world.clock.monotonicMs() - this.#keyedPolledMs > KEYED_POLL_SLACK * options.pollMs,
      publish: (row, stored, mayBeDuplicate) => this.#publisher.publish(row, stored, mayBeDuplicate),
    }
    this.#keyed = new KeyedEvents(database, setup, world)
  }

  /** Creates the tables if they are absent, and reads the database's limit for an event. */
  async open(): Promise<void> {
    await configureStore(this.#database, this.#traces)
    const name = this.#store.nameOf(TABLE)
    const { columns } = this.#store.sql.events
    await withSession(this.#database, (session) =>
      ensureTable(this.#database, session, { name, columns, index: '(due_ms)', module: 'outbox' }),
    )
    try {
      await this.#keyed.open()
      this.#hasKeyedTables = true
    } catch (error) {
      // A role that may not create tables keeps working with `fenbu_outbox` alone. Its events with a delay or headers
      // fail at their insert.
      const isRefused =
        !isFenbuError(error, 'ENGINE_TABLE_MISSING') && this.#database.dialect.isRefusal(error)
      if (!isRefused || [...this.#topics.values()].some(({ ordered }) => ordered)) throw error
    }
    await this.#failures.withTable(() =>
      withSession(this.#database, (session) => {
        const { failureTable: name, sql } = this.#store
        const columns = failureColumns(sql)
        return ensureTable(this.#database, session, { name, columns, index: '(since_ms)', module: 'outbox' })
      }),
    )
  }

  /** Error of the last batch, of an event that is still waiting after a failure, or of the connection to the broker. */
  get problem(): unknown {
    if (!this.#isRelaying) return this.#monitor.problem

    if (this.#writable.problem) return this.#writable.problem

    const problem = this.#relay.problem ?? this.#keyed.relay.problem ?? this.#failures.problem
    if (problem === undefined) return this.#connectionProblem ?? this.#monitor.problem
    if (this.#connectionProblem || !this.#failures.isBatchTimeout(problem)) return problem

    const text = `several publishes have timed out (${describeError(problem)}); ${BATCH_ADVICE}`
    return txError('TX_UNAVAILABLE', text, { cause: problem })
  }

  /** See `BacklogMonitor.read`. */
  readBacklog(): readonly TopicBacklog[] {
    return this.#monitor.read()
  }

  /** Error of the last sweep of the key counters. */
  get sweepProblem(): unknown {
    return this.#keyed.sweep.problem
  }

  /** Starts to poll for events after `delayMs`, including those of dead processes. */
  startPolling(delayMs = 0): void {
    this.#monitor.start()
    if (!this.#isRelaying) return

    this.#isPolling = true
    this.#relay.startPolling(delayMs)
    if (this.#hasKeyedTables) this.#keyed.start(delayMs)
  }

  stopPolling(): void {
    this.#isPolling = false
    this.#relay.stopPolling()
    this.#keyed.relay.stopPolling()
  }

  /** Checks for events to publish. After a commit, `hasOptions` says whether it stored any in `fenbu_event`. */
  wake(hasOptions: boolean = this.#hasKeyedTables): void {
    if (!this.#isRelaying) return

    this.#relay.wake()
    if (!hasOptions) return
    if (this.#isPolling && !this.#hasKeyedTables) this.#keyed.start(0)
    this.#keyed.relay.wake()
    this.#hasKeyedTables = true
  }

  /** Polls early for an event whose commit will not be reported. */
  expectEvent(hasOptions: boolean): void {
    const relay = hasOptions ? this.#keyed.relay : this.#relay
    if (this.#isRelaying) relay.expectEvent()
  }

  /** Like `flushDue`, but requests no batch from an idle relay. */
  async flush(): Promise<void> {
    await Promise.all([this.#relay.flush(), this.#keyed.relay.flush()])
  }

  /** Resolves when all events that are due now have been attempted. */
  async flushDue(): Promise<void> {
    if (!this.#isRelaying) return
    await Promise.all([this.#relay.flushDue(), this.#hasKeyedTables && this.#keyed.relay.flushDue()])
  }

  /** Ends the batches in flight within a bounded time. Leases remain only if the database fails or does not answer. */
  async close(): Promise<void> {
    const letExit = this.#world.keepAlive()
    await Promise.all([this.#closeRelays(), this.#keyed.closeSweep(), this.#monitor.close()]).finally(letExit)
  }

  async #closeRelays(): Promise<void> {
    const { timers } = this.#world
    const finished = Promise.all([this.#relay.finish(), this.#keyed.finish()])
    await withTimeout<unknown>(timers, CLOSE_CONFIRM_MS, finished, () => {})

    this.#publisher.abandon()
    await withTimeout<unknown>(timers, CLOSE_STORE_MS, finished, () => {})
    await Promise.all([this.#relay.stop(), this.#keyed.relay.stop()])
  }

  get #connectionProblem(): Error | undefined {
    for (const topic of this.#topics.values()) {
      const why = connectionProblemOf(topic)
      if (why !== undefined)
        return txError('TX_UNAVAILABLE', `this process cannot publish to ${shown(topic.name)}: ${why}`)
    }
    return undefined
  }

  /** Leaves out the events that another relay is more likely to publish, unless a flush has promised to try them. */
  #select(skippedTopics: readonly string[], isFlushing: boolean): Selection | undefined {
    const topics = [...this.#topics.values()]
      .filter(({ name }) => !skippedTopics.includes(name))
      .filter((topic) => isFlushing || connectionProblemOf(topic) === undefined)
      .flatMap(relayedTopicsOf)
    if (topics.length === 0) return undefined

    return { topics, skippedIds: isFlushing ? [] : this.#failures.leftToOthers() }
  }

  /** The events that have been due since a monotonic time. An age does not depend on this process's wall clock. */
  #selectDueSince(dueMs: number, batchSize: number): Selection {
    // With a silent destination, a flush would otherwise take one timeout for each batch of the backlog.
    const topics = [...this.#topics.values()]
      .filter(({ name }) => this.#failures.timeoutsSince(name, dueMs) < batchSize)
      .flatMap(relayedTopicsOf)
    return { topics, skippedIds: [], ageMs: Math.floor(this.#world.clock.monotonicMs() - dueMs) }
  }

  async #hasDue(selection: Selection, signal: AbortSignal): Promise<boolean> {
    const { events } = this.#store
    const rows = await this.#store.withTable(
      this.#store.nameOf(TABLE),
      (session, table) => {
        const text = oldestDueSql(events, table, selection, 'message_id', 1)
        return events.query(session, text, selectionValues(events, selection))
      },
      signal,
    )
    return rows.length > 0
  }

  /** Reads both tables with one statement, and returns whether `fenbu_outbox` may have due events. */
  async #pollBoth(tables: readonly EventTableName[], signal: AbortSignal): Promise<boolean> {
    if (this.#writable.isDue) await this.#writable.run(this.#store.nameOf(TABLE), signal)

    // After a failure the relay tries its own table once, so that a locked or missing `fenbu_event` does not stop it.
    if (this.#hasPollFailed) {
      this.#hasPollFailed = false
      return true
    }
    this.#hasPollFailed = true
    const startedMs = this.#world.clock.monotonicMs()
    const due = await this.#store.tablesWithDue(tables, signal)
    this.#hasPollFailed = false
    if (tables.includes('fenbu_event')) this.#keyedPolledMs = startedMs
    if (due.includes('fenbu_event')) this.#keyed.relay.wake()
    return due.includes(TABLE)
  }
}

function connectionProblemOf(topic: EventTopic): string | undefined {
  return topicCheckOf(topic)?.connectionProblem()
}
