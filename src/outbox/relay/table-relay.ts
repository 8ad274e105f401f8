import { type BackgroundTask, describeError, shown, withTimeout } from '../../platform/base/index.ts'
import {
  closeTask,
  createSweep,
  ensureTables,
  IN_PROBLEM_LIST,
  type Session,
  type TableDatabase,
  type TransactionWorld,
  txError,
  WritableCheck,
  workLeaseMsOf,
} from '../../sql/internal.ts'
import type { RoutedTopic } from '../destinations/destination.ts'
import { type EventTopic, topicCheckOf } from '../destinations/event-topic.ts'
import { EventStore } from '../store/event-store.ts'
import type { Selection } from '../store/key-queries.ts'
import { OldRows, oldDestinationsOf } from '../store/old-rows.ts'
import { outboxPrivileges, outboxTables } from '../store/tables.ts'
import { configureInserts } from '../writing/event-inserts.ts'
import { EventTraces } from '../writing/event-traces.ts'
import { BacklogMonitor, type TopicBacklog } from './backlog-monitor.ts'
import { BATCH_ADVICE, type BatchLimits } from './batch-limit.ts'
import { EventBatches, type KeyBatch } from './event-batches.ts'
import { EventPublisher } from './event-publisher.ts'
import { FailedEvents } from './failed-events.ts'
import { type EventSource, type PollOptions, RelayTask } from './relay-task.ts'

/** Times for which `close` waits for the broker's confirms, and then for the database, in ms. */
const CLOSE_CONFIRM_MS = 1_000
const CLOSE_STORE_MS = 2_000
/** A key's counter is deleted after this time without an event, in ms. */
const COUNTER_RETENTION_MS = 24 * 3_600_000
/** Interval of the sweep of idle counters, in ms. */
const SWEEP_MS = 600_000

export interface TableRelayOptions extends PollOptions, BatchLimits {
  /** Duration of a coordinator lease, from which that of a work lease follows. */
  readonly leaseMs: number
  /** False to publish nothing. The waiting events are still measured. */
  readonly relay: boolean
}

/** Publishes the outbox of one database: connects a relay to the table `fenbu_event` and to the topics. */
export class TableRelay {
  readonly #database: TableDatabase
  /** By name. */
  readonly #topics: ReadonlyMap<string, RoutedTopic>
  readonly #options: TableRelayOptions
  readonly #world: TransactionWorld
  readonly #store: EventStore
  readonly #oldRows: OldRows
  readonly #failures: FailedEvents
  readonly #publisher: EventPublisher
  readonly #batches: EventBatches
  readonly #monitor: BacklogMonitor
  readonly #relay: RelayTask
  /** Deletes the counters of idle keys. */
  readonly #sweep: BackgroundTask
  readonly #writable: WritableCheck
  readonly #traces = EventTraces.find()
  /** Monotonic time from which a batch asks for old rows again. */
  #moveAtMs = 0

  constructor(
    database: TableDatabase,
    topics: ReadonlyMap<string, RoutedTopic>,
    options: TableRelayOptions,
    world: TransactionWorld,
  ) {
    const store = new EventStore(database)
    const oldRows = new OldRows(store)
    const failures = new FailedEvents(store, options.pollMs, world)
    this.#database = database
    this.#topics = topics
    this.#options = options
    this.#world = world
    this.#store = store
    this.#oldRows = oldRows
    this.#failures = failures
    this.#writable = new WritableCheck(database, world.clock, IN_PROBLEM_LIST)
    this.#publisher = new EventPublisher(topics, failures, this.#traces, world.clock)
    this.#batches = new EventBatches(store, this.#publisher, failures, options, world.clock)

    const relayed = this.#select(() => options.relay).topics
    const isRelayed = (destination: string): boolean => relayed.has(destination)
    this.#monitor = new BacklogMonitor({ store, oldRows, failures, topics, isRelayed }, world)
    this.#relay = new RelayTask(this.#source(), options, world)
    this.#sweep = createSweep(database, world, {
      intervalMs: SWEEP_MS,
      reporter: IN_PROBLEM_LIST,
      removeBatch: (session) => this.#removeCounters(session),
    })
  }

  /** Creates or migrates the tables, and reads the database's limit for an event. */
  async open(): Promise<void> {
    const privileges = outboxPrivileges(this.#options.relay)
    await ensureTables(this.#database, 'outbox', outboxTables(this.#store.sql.dialect), { privileges })
    await configureInserts(this.#database, this.#traces, this.#options.relay)
    await this.#oldRows.find()
  }

  /** Error of the last batch, of an event that is still waiting after a failure, or of the connection to the broker. */
  get problem(): unknown {
    if (!this.#options.relay) return this.#monitor.problem

    if (this.#writable.problem) return this.#writable.problem

    const problem = this.#relay.problem ?? this.#failures.problem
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
    return this.#sweep.problem
  }

  /** Starts to poll for events after `delayMs`, including those of dead processes. */
  startPolling(delayMs = 0): void {
    this.#monitor.start()
    if (!this.#options.relay) return

    this.#relay.startPolling(delayMs)
    if (this.#store.sql.dialect !== 'sqlite') this.#sweep.schedule(delayMs)
  }

  stopPolling(): void {
    this.#relay.stopPolling()
  }

  /** Checks for events to publish, after a commit. */
  wake(): void {
    if (this.#options.relay) this.#relay.wake()
  }

  /** Polls early for an event whose commit will not be reported. */
  expectEvent(): void {
    if (this.#options.relay) this.#relay.expectEvent()
  }

  /** Like `flushDue`, but requests no batch from an idle relay. */
  flush(): Promise<void> {
    return this.#relay.flush()
  }

  /** Resolves when all events that are due now have been attempted. */
  async flushDue(): Promise<void> {
    if (this.#options.relay) await this.#relay.flushDue()
  }

  /** Ends the batch in flight within a bounded time. Leases remain only if the database fails or does not answer. */
  async close(): Promise<void> {
    const letExit = this.#world.keepAlive()
    await Promise.all([
      this.#closeRelay(),
      closeTask(this.#world.timers, this.#sweep),
      this.#monitor.close(),
    ]).finally(letExit)
  }

  async #closeRelay(): Promise<void> {
    const { timers } = this.#world
    this.#batches.isClosing = true
    const finished = this.#relay.finish()
    await withTimeout(timers, CLOSE_CONFIRM_MS, finished, () => {})

    this.#publisher.abandon()
    await withTimeout(timers, CLOSE_STORE_MS, finished, () => {})
    await this.#relay.stop()
  }

  get #connectionProblem(): Error | undefined {
    for (const { topic } of this.#topics.values()) {
      const why = connectionProblemOf(topic)
      if (why !== undefined)
        return txError('TX_UNAVAILABLE', `this process cannot publish to ${shown(topic.name)}: ${why}`)
    }
    return undefined
  }

  #source(): EventSource {
    const { batchSize, batchBytes } = this.#options
    return {
      batchSize,
      batchBytes,
      mayHaveDue: (signal) => this.#oldRows.findAfterFailure(this.#mayHaveDue(signal), signal),
      leaseDue: (signal, skippedTopics, isFlushing) => this.#lease(skippedTopics, isFlushing, signal),
      hasUntried: (dueMs, unfinished, signal) => this.#hasUntried(dueMs, unfinished, signal),
      publish: (batch, signal) => this.#batches.publish(batch, signal),
      remove: async (batches, signal) => {
        if (await this.#batches.remove(batches, signal)) this.#relay.wake()
      },
      postpone: (batches, signal) =>
        this.#failures.postpone(
          batches.map(({ head }) => head),
          signal,
        ),
      destinationOf: (topic) => this.#publisher.destinationOf(topic),
      timedOut: (event, error, startedMs) => this.#failures.failed(event, error, startedMs),
    }
  }

  async #mayHaveDue(signal: AbortSignal): Promise<boolean> {
    if (this.#writable.isDue) await this.#writable.run(this.#store.name, signal)
    const hasDue = await this.#store.hasDue(this.#oldRows.tables, signal)
    if (hasDue) this.#moveAtMs = 0
    return hasDue
  }

  /** Leaves out the events that another relay is more likely to publish, unless a flush has promised to try them. */
  async #lease(
    skipped: readonly string[],
    isFlushing: boolean,
    signal: AbortSignal,
  ): Promise<readonly KeyBatch[]> {
    if (this.#writable.isDue) await this.#writable.run(this.#store.name, signal)
    if (this.#writable.problem) throw this.#writable.problem
    const selection: Selection = {
      ...this.#select(
        (topic) => !skipped.includes(topic.name) && (isFlushing || !connectionProblemOf(topic)),
      ),
      skippedIds: isFlushing ? [] : this.#failures.leftToOthers(),
    }
    if (selection.topics.size === 0) return []

    const ordered = [...this.#topics].flatMap(([name, { topic }]) => (topic.ordered ? name : []))
    if (await this.#oldRows.rehash(ordered, signal)) {
      this.#relay.expectMore()
      return []
    }

    // A busy relay asks for old rows only as often as an idle one polls.
    const nowMs = this.#world.clock.monotonicMs()
    if (isFlushing || nowMs >= this.#moveAtMs) {
      const names = [...new Set(selection.topics.values())]
      const hasOld = await this.#oldRows.findAfterFailure(
        this.#oldRows.moveDue(names, selection.workLeaseMs, signal),
        signal,
      )
      this.#moveAtMs = hasOld ? 0 : nowMs + this.#options.pollMs
      if (hasOld) this.#relay.expectMore()
    }

    const { batches, hasMore } = await this.#batches.lease(selection, signal)
    if (hasMore) this.#relay.expectMore()
    return batches
  }

  /** Asks for the events that have been due since a monotonic time. An age does not depend on this process's wall clock. */
  async #hasUntried(dueMs: number, unfinished: readonly KeyBatch[], signal: AbortSignal): Promise<boolean> {
    // With a silent destination, a flush would otherwise take one timeout for each batch of the backlog.
    const selection: Selection = {
      ...this.#select(({ name }) => this.#failures.timeoutsSince(name, dueMs) < this.#options.batchSize),
      ageMs: Math.floor(this.#world.clock.monotonicMs() - dueMs),
    }
    if (selection.topics.size === 0) return false
    // Old rows are still being converted.
    if (this.#moveAtMs === 0) return true
    return this.#batches.hasUntried(selection, dueMs, unfinished, signal)
  }

  #select(isWanted: (topic: EventTopic) => boolean): Selection {
    const topics = new Map<string, string>()
    for (const [name, { topic, destination }] of this.#topics)
      if (isWanted(topic))
        for (const each of [destination, ...oldDestinationsOf(name)]) topics.set(each, name)
    return { topics, skippedIds: [], workLeaseMs: workLeaseMsOf(this.#options.leaseMs) }
  }

  #removeCounters(session: Session): Promise<boolean> {
    const { removeExpired, nowMs } = this.#store.sql
    const before = `(${nowMs} - ${COUNTER_RETENTION_MS}) * 1000`
    const expiry = { key: ['key_hash'], column: 'seq', before, isUpdated: true }
    return removeExpired(session, this.#store.nameOf('fenbu_event_key'), expiry)
  }
}

function connectionProblemOf(topic: EventTopic): string | undefined {
  return topicCheckOf(topic)?.connectionProblem()
}
