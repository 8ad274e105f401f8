import { isFenbuError } from '../../platform/base/index.ts'
import { workLeaseMsOf } from '../log/work-lease.ts'
import { callerOf } from '../remote/protocol.ts'
import { ensureTable, withSession } from '../resource/operations.ts'
import type { TableDatabase } from '../resource/resource-manager.ts'
import type { Session } from '../resource/session.ts'
import { tableIn } from '../resource/table-names.ts'
import type { EventRow, EventTable } from '../resource/tables.ts'
import type { TransactionWorld } from '../world.ts'
import { BacklogMonitor } from './backlog-monitor.ts'
import type { EventSource } from './event-source.ts'
import { EventStore, type EventTableName, failureColumns, type TopicBacklog } from './event-store.ts'
import type { EventTopic } from './event-topic.ts'
import { EventTraces } from './event-traces.ts'
import { FailedEvents } from './failed-events.ts'
import { KeyedEvents, type KeyedEventsSetup } from './keyed-events.ts'
import { type PollOptions, RelayTask } from './relay-task.ts'
import { configureStore, type StoredOptions } from './stored-event.ts'
import { relayedTopicsOf, withTopicName } from './stored-topic.ts'
import { storedTraceOf } from './stored-trace.ts'

const TABLE = 'fenbu_outbox'

/** Timeout of one publish, in ms. It leaves time for the statements of a batch before the batch's deadline. */
const SEND_MS = 20_000
/** Default of `batchSize`. */
const SENDING_MAX = 100
/** Poll intervals for which an idle poll of both tables replaces that of `fenbu_event`. The timers of the two relays are not exactly in step. */
const KEYED_POLL_SLACK = 1.1

export interface TableRelayOptions extends PollOptions {
  /** Duration of a coordinator lease, from which that of a work lease follows. */
  readonly leaseMs: number
  /** Most events in one batch. The following events of a key do not count. */
  readonly batchSize?: number
}

/**
 * Publishes the outbox of one database: connects a relay to the table `fenbu_outbox` and to the topics. Events with a key, a
 * delay or headers have a table and a relay of their own.
 */
export class TableRelay {
  readonly #database: TableDatabase
  readonly #topics: ReadonlyMap<string, EventTopic>
  readonly #clock: TransactionWorld['clock']
  readonly #store: EventStore
  readonly #failures: FailedEvents
  readonly #monitor: BacklogMonitor
  readonly #relay: RelayTask<EventRow>
  readonly #keyed: KeyedEvents
  readonly #traces = EventTraces.find()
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
    const { batchSize = SENDING_MAX } = options
    const workLeaseMs = workLeaseMsOf(options.leaseMs)
    const handles = [...topics.values()]
    const storedTopics = (skipped: readonly string[]): readonly string[] =>
      handles.filter(({ name }) => !skipped.includes(name)).flatMap(relayedTopicsOf)
    this.#database = database
    this.#topics = topics
    this.#clock = world.clock
    this.#store = new EventStore(database)
    this.#failures = new FailedEvents(this.#store, options.pollMs, world)
    const tables = (): readonly EventTableName[] => (this.#hasKeyedTables ? [TABLE, 'fenbu_event'] : [TABLE])
    this.#monitor = new BacklogMonitor(this.#store, this.#failures, tables, handles, world)
    const source: EventSource<EventRow> = {
      batchSize,
      mayHaveDue: (signal) => this.#pollBoth(tables(), signal),
      leaseDue: async (signal, skipped) => {
        const wanted = storedTopics(skipped)
        if (wanted.length === 0) return []
        const rows = await this.#withTable(
          (events, session, table) => events.leaseDue(session, table, wanted, batchSize, workLeaseMs),
          signal,
        )
        return rows.map(withTopicName)
      },
      publish: (row) => this.#publish(row),
      remove: (rows, signal) =>
        this.#withTable((events, session, table) => events.remove(session, table, idsOf(rows)), signal),
      postpone: (rows, signal) => this.#failures.postpone(TABLE, rows, signal),
      firstRowOf: (row) => row,
      timedOut: (row, error, startedMs) => this.#failures.failed(row, error, startedMs),
    }
    this.#relay = new RelayTask(source, options, world)
    const setup: KeyedEventsSetup = {
      ...options,
      storedTopics,
      workLeaseMs,
      batchSize,
      failures: this.#failures,
      // Its own poll is needed only while the other relay is busy or failing, and so misses its idle polls.
      mayHaveDue: () => world.clock.monotonicMs() - this.#keyedPolledMs > KEYED_POLL_SLACK * options.pollMs,
      publish: (row, stored, mayBeDuplicate) => this.#publish(row, stored, mayBeDuplicate),
    }
    this.#keyed = new KeyedEvents(database, setup, world)
  }

  /** Creates the tables if they are absent, and reads the database's limit for an event. */
  async open(): Promise<void> {
    await configureStore(this.#database, this.#traces)
    await this.#withTable(({ columns }, session, name) =>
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

  /** Error of the last batch, or of an event that is still waiting after a failure. */
  get problem(): unknown {
    return this.#relay.problem ?? this.#keyed.relay.problem ?? this.#failures.problem ?? this.#monitor.problem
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
    this.#isPolling = true
    this.#relay.startPolling(delayMs)
    this.#monitor.start()
    if (this.#hasKeyedTables) this.#keyed.start(delayMs)
  }

  stopPolling(): void {
    this.#isPolling = false
    this.#relay.stopPolling()
    this.#keyed.relay.stopPolling()
  }

  /** Checks for events to publish. After a commit, `hasOptions` says whether it stored any in `fenbu_event`. */
  wake(hasOptions: boolean = this.#hasKeyedTables): void {
    this.#relay.wake()
    if (!hasOptions) return
    if (this.#isPolling && !this.#hasKeyedTables) this.#keyed.start(0)
    this.#keyed.relay.wake()
    this.#hasKeyedTables = true
  }

  /** Polls early for an event whose commit will not be reported. */
  expectEvent(hasOptions: boolean): void {
    const relay = hasOptions ? this.#keyed.relay : this.#relay
    relay.expectEvent()
  }

  /** Resolves when every batch requested by `wake` has been attempted. */
  async flush(): Promise<void> {
    await Promise.all([this.#relay.flush(), this.#keyed.relay.flush()])
  }

  /** Prevents further batches, and waits for those in flight. */
  async finish(): Promise<void> {
    await Promise.all([
      this.#relay.finish(),
      this.#keyed.relay.finish(),
      this.#keyed.closeSweep(),
      this.#monitor.close(),
    ])
  }

  /** Like `finish`, but aborts the batches in flight. */
  async stop(): Promise<void> {
    await Promise.all([
      this.#relay.stop(),
      this.#keyed.relay.stop(),
      this.#keyed.closeSweep(),
      this.#monitor.close(),
    ])
  }

  /** Reads both tables with one statement, and returns whether `fenbu_outbox` may have due events. */
  async #pollBoth(tables: readonly EventTableName[], signal: AbortSignal): Promise<boolean> {
    // After a failure the relay tries its own table once, so that a locked or missing `fenbu_event` does not stop it.
    if (this.#hasPollFailed) {
      this.#hasPollFailed = false
      return true
    }
    this.#hasPollFailed = true
    const startedMs = this.#clock.monotonicMs()
    const due = await this.#store.tablesWithDue(tables, signal)
    this.#hasPollFailed = false
    if (tables.includes('fenbu_event')) this.#keyedPolledMs = startedMs
    if (due.includes('fenbu_event')) this.#keyed.relay.wake()
    return due.includes(TABLE)
  }

  async #publish(row: EventRow, stored: StoredOptions = {}, mayBeDuplicate = false): Promise<void> {
    const { message_id: messageId, topic, event } = row
    const name = messageId.slice(0, messageId.lastIndexOf('/'))
    const { key, atMs, headers } = stored
    const trace = storedTraceOf(event)
    const options = {
      messageId,
      // As headers, the trace reaches the handler also through a relay without OpenTelemetry.
      headers: { ...trace, ...headers, 'fenbu-gid': callerOf(name) ?? name },
      timeoutMs: SEND_MS,
      ...(key !== undefined && { key }),
      ...(atMs !== undefined && atMs > Date.now() && { at: new Date(atMs) }),
      ...(mayBeDuplicate && { mayBeDuplicate }),
    }
    const publish = (): Promise<void> => this.#topics.get(topic)!.publish(JSON.parse(event) as never, options)

    const startedMs = this.#clock.monotonicMs()
    try {
      await (trace && this.#traces ? this.#traces.within(trace, publish) : publish())
    } catch (error) {
      this.#failures.failed(row, error, startedMs)
      throw error
    }
    this.#failures.published(row)
  }

  #withTable<Result>(
    action: (events: EventTable, session: Session, table: string) => Promise<Result>,
    signal?: AbortSignal,
  ): Promise<Result> {
    const database = this.#database
    return withSession(
      database,
      (session) => action(database.dialect.tables!.events, session, tableIn(database, TABLE)),
      signal,
    )
  }
}

function idsOf(rows: readonly EventRow[]): readonly string[] {
  return rows.map(({ message_id }) => message_id)
}
