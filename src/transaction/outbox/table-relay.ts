import { isFenbuError } from '../../base/index.ts'
import { workLeaseMsOf } from '../log/work-lease.ts'
import { callerOf } from '../remote/protocol.ts'
import { ensureTable, withSession } from '../resource/operations.ts'
import type { TableDatabase } from '../resource/resource-manager.ts'
import type { Session } from '../resource/session.ts'
import { tableIn } from '../resource/table-names.ts'
import type { EventRow, EventTable } from '../resource/tables.ts'
import type { TransactionWorld } from '../world.ts'
import type { EventTopic } from './event-topic.ts'
import { KeyedEvents, type KeyedEventsSetup } from './keyed-events.ts'
import { PublishFailures } from './publish-failures.ts'
import { type EventSource, type PollOptions, RelayTask } from './relay-task.ts'

const TABLE = 'fenbu_outbox'

/** Timeout of one publish, in ms. It leaves time for the statements of a batch before the batch's deadline. */
const SEND_MS = 20_000
/** Most events in one batch. */
const SENDING_MAX = 100
/** Delay before a failed event is due again, in ms, so that other events go first. */
const RETRY_MS = 500

export interface TableRelayOptions extends PollOptions {
  /** Duration of a coordinator lease, from which that of a work lease follows. */
  readonly leaseMs: number
  /** Most events of `fenbu_outbox` in one batch. */
  readonly batchSize?: number
}

/**
 * Publishes the outbox of one database: connects a relay to the table `fenbu_outbox` and to the topics. Events with a key or
 * a delay have a table and a relay of their own.
 */
export class TableRelay {
  readonly #database: TableDatabase
  readonly #topics: ReadonlyMap<string, EventTopic>
  readonly #failures: PublishFailures
  readonly #relay: RelayTask<EventRow>
  readonly #keyed: KeyedEvents
  /** False while the tables of `#keyed` are not known to exist. */
  #hasKeyedTables = false
  #isPolling = false

  constructor(
    database: TableDatabase,
    topics: ReadonlyMap<string, EventTopic>,
    options: TableRelayOptions,
    world: TransactionWorld,
  ) {
    const { batchSize = SENDING_MAX } = options
    const [names, workLeaseMs] = [[...topics.keys()], workLeaseMsOf(options.leaseMs)]
    this.#database = database
    this.#failures = new PublishFailures(world.clock, options.pollMs)
    this.#topics = this.#failures.observe(topics)
    const source: EventSource<EventRow> = {
      batchSize,
      leaseDue: (signal) =>
        this.#withTable(
          (events, session, table) => events.leaseDue(session, table, names, batchSize, workLeaseMs),
          signal,
        ),
      publish: (row) => this.#publish(row),
      remove: (rows, signal) =>
        this.#withTable((events, session, table) => events.remove(session, table, idsOf(rows)), signal),
      postpone: (rows, signal) =>
        this.#withTable(
          (events, session, table) => events.postpone(session, table, idsOf(rows), RETRY_MS),
          signal,
        ),
    }
    this.#relay = new RelayTask(source, options, world)
    const setup: KeyedEventsSetup = {
      ...options,
      topics: names,
      workLeaseMs,
      batchSize: SENDING_MAX,
      retryMs: RETRY_MS,
      publish: (row, stored) => this.#publish(row, stored),
    }
    this.#keyed = new KeyedEvents(database, setup, world)
  }

  /** Creates the tables if they are absent. */
  async open(): Promise<void> {
    await this.#withTable(({ columns }, session, name) =>
      ensureTable(this.#database, session, { name, columns, index: '(due_ms)', module: 'outbox' }),
    )
    try {
      await this.#keyed.open()
      this.#hasKeyedTables = true
    } catch (error) {
      // A role that may not create tables keeps working with `fenbu_outbox` alone. Its delayed events fail at their insert.
      const isRefused =
        !isFenbuError(error, 'ENGINE_TABLE_MISSING') && this.#database.dialect.isRefusal(error)
      if (!isRefused || [...this.#topics.values()].some(({ ordered }) => ordered)) throw error
    }
  }

  /** Error of the last batch, or of an event that is still waiting after a failure. */
  get problem(): unknown {
    return this.#relay.problem ?? this.#keyed.relay.problem ?? this.#failures.current
  }

  /** Error of the last sweep of the key counters. */
  get sweepProblem(): unknown {
    return this.#keyed.sweep.problem
  }

  /** Starts to poll for events after `delayMs`, including those of dead processes. */
  startPolling(delayMs = 0): void {
    this.#isPolling = true
    this.#relay.startPolling(delayMs)
    if (this.#hasKeyedTables) this.#keyed.start(delayMs)
  }

  stopPolling(): void {
    this.#isPolling = false
    this.#relay.stopPolling()
    this.#keyed.relay.stopPolling()
  }

  /** Checks for events to publish. After a commit, `hasOptions` says whether it stored any with a key or a delay. */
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
    await Promise.all([this.#relay.finish(), this.#keyed.relay.finish(), this.#keyed.closeSweep()])
  }

  /** Like `finish`, but aborts the batches in flight. */
  async stop(): Promise<void> {
    await Promise.all([this.#relay.stop(), this.#keyed.relay.stop(), this.#keyed.closeSweep()])
  }

  async #publish({ message_id: messageId, topic, event }: EventRow, options: object = {}): Promise<void> {
    const name = messageId.slice(0, messageId.lastIndexOf('/'))
    const headers = { 'fenbu-gid': callerOf(name) ?? name }
    await this.#topics
      .get(topic)!
      .publish(JSON.parse(event) as never, { messageId, headers, timeoutMs: SEND_MS, ...options })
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
