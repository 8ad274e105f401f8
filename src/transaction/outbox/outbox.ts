import { Relay } from '../core/index.ts'
import { workLeaseMsOf } from '../log/work-lease.ts'
import { callerOf } from '../remote/protocol.ts'
import type { ResourceManager, Session } from '../resource/resource-manager.ts'
import { withSession } from '../resource/session.ts'
import { tableIn } from '../resource/table-names.ts'
import type { EventRow, EventTable } from '../resource/tables.ts'
import { toPromise, toWaiter } from '../waiters.ts'

/** What is used of a topic of `fenbu/mq`. */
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

/** How long the broker may take, ms. */
const SEND_MS = 20_000
/** How many are sent at a time. */
const SENDING_MAX = 100
/** After how long those are due again that could not be sent, ms: others go first. */
const RETRY_MS = 500

/** Sends what was published in committed transactions of one database, and forgets what the broker has. */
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

  /** Why the last events were not sent. */
  get problem(): unknown {
    return this.#relay.problem
  }

  /** There may be something to send. */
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
