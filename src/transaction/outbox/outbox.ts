import { Relay } from '../core/index.ts'
import { workLeaseMsOf } from '../log/work-lease.ts'
import { callerOf } from '../remote/protocol.ts'
import { withSession } from '../resource/operations.ts'
import type { ResourceManager } from '../resource/resource-manager.ts'
import type { Session } from '../resource/session.ts'
import { tableIn } from '../resource/table-names.ts'
import type { EventRow, EventTable } from '../resource/tables.ts'
import { toPromise, toWaiter } from '../waiters.ts'

/** The members that fenbu uses of a topic of `fenbu/mq`. */
export interface EventTopic<Event = never> {
  readonly name: string
  publish(
    event: Event,
    options: {
      readonly messageId: string
      readonly headers: { readonly 'fenbu-gid': string }
      readonly timeoutMs: number
    },
  ): Promise<void>
}

const TABLE = 'fenbu_outbox'

/** The statement that stores an event. Values: message id, topic, event as JSON. */
export function insertEventSql(database: ResourceManager): string {
  return `insert into ${tableIn(database, TABLE)} (message_id, topic, event) values ($1, $2, $3)`
}

/** Timeout of one publish, in ms. */
const SEND_MS = 20_000
/** Most events in one batch. */
const SENDING_MAX = 100
/** Delay before a failed event is due again, in ms, so that other events go first. */
const RETRY_MS = 500

/** The transactional outbox of one database: connects the `Relay` to the table `fenbu_outbox` and to the topics. */
export class Outbox {
  readonly #database: ResourceManager
  readonly #topics: ReadonlyMap<string, EventTopic>
  readonly #workLeaseMs: number
  readonly #relay = new Relay<EventRow>({
    batchSize: SENDING_MAX,
    leaseDue: (waiter) =>
      toWaiter(
        waiter,
        this.#withTable((events, session, table) =>
          events.leaseDue(session, table, [...this.#topics.keys()], SENDING_MAX, this.#workLeaseMs),
        ),
      ),
    publish: (row, waiter) => toWaiter(waiter, this.#publish(row)),
    remove: (rows, waiter) =>
      toWaiter(
        waiter,
        this.#withTable((events, session, table) => events.remove(session, table, idsOf(rows))),
      ),
    postpone: (rows, waiter) =>
      toWaiter(
        waiter,
        this.#withTable((events, session, table) => events.postpone(session, table, idsOf(rows), RETRY_MS)),
      ),
  })

  constructor(database: ResourceManager, topics: ReadonlyMap<string, EventTopic>, leaseMs: number) {
    this.#database = database
    this.#topics = topics
    this.#workLeaseMs = workLeaseMsOf(leaseMs)
  }

  open(): Promise<void> {
    const { createTable } = this.#database.dialect.tables!
    return this.#withTable((events, session, table) =>
      createTable(session, table, events.columns, '(due_ms)'),
    )
  }

  /** Error of the last batch, if it failed. */
  get problem(): unknown {
    return this.#relay.problem
  }

  /** Checks for events to publish. */
  wake(): void {
    this.#relay.wake()
  }

  flush(): Promise<void> {
    return toPromise((waiter) => this.#relay.flush(waiter))
  }

  close(): Promise<void> {
    return toPromise((waiter) => this.#relay.close(waiter))
  }

  async #publish({ message_id: messageId, topic, event }: EventRow): Promise<void> {
    const name = messageId.slice(0, messageId.lastIndexOf('/'))
    const headers = { 'fenbu-gid': callerOf(name) ?? name }
    await this.#topics
      .get(topic)!
      .publish(JSON.parse(event) as never, { messageId, headers, timeoutMs: SEND_MS })
  }

  #withTable<Result>(
    action: (events: EventTable, session: Session, table: string) => Promise<Result>,
  ): Promise<Result> {
    const database = this.#database
    return withSession(database, (session) =>
      action(database.dialect.tables!.events, session, tableIn(database, TABLE)),
    )
  }
}

function idsOf(rows: readonly EventRow[]): readonly string[] {
  return rows.map(({ message_id }) => message_id)
}
