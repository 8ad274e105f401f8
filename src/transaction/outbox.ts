import { claimMsOf } from './claim.ts'
import { Relay } from './core/index.ts'
import type { Database, Session } from './database.ts'
import { promised, tell } from './promised.ts'
import { callerOf } from './services/protocol.ts'
import { withSession } from './session.ts'
import { tableIn } from './table-names.ts'
import type { EventRow, EventTable } from './tables.ts'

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
export function keepEventIn(database: Database): string {
  return `insert into ${tableIn(database, TABLE)} (message_id, topic, event) values ($1, $2, $3)`
}

/** How long the broker may take, ms. */
const SEND_MS = 20_000
/** How many are sent at a time. */
const SENDING_MAX = 100
/** After how long those are due again that could not be sent, ms: others go first. */
const AGAIN_MS = 500

/** Sends what was published in committed transactions of one database, and forgets what the broker has. */
export class Outbox {
  readonly #database: Database
  readonly #topics: ReadonlyMap<string, EventTopic>
  readonly #claimMs: number
  readonly #relay = new Relay<EventRow>({
    takenMax: SENDING_MAX,
    take: (waiter) =>
      tell(
        waiter,
        this.#ask((events, session, table) =>
          events.take(session, table, [...this.#topics.keys()], SENDING_MAX, this.#claimMs),
        ),
      ),
    publish: (row, waiter) => tell(waiter, this.#publish(row)),
    forget: (rows, waiter) =>
      tell(
        waiter,
        this.#ask((events, session, table) => events.remove(session, table, idsOf(rows))),
      ),
    postpone: (rows, waiter) =>
      tell(
        waiter,
        this.#ask((events, session, table) => events.postpone(session, table, idsOf(rows), AGAIN_MS)),
      ),
  })

  constructor(database: Database, topics: ReadonlyMap<string, EventTopic>, leaseMs: number) {
    this.#database = database
    this.#topics = topics
    this.#claimMs = claimMsOf(leaseMs)
  }

  open(): Promise<void> {
    const { makeTable } = this.#database.dialect.tables!
    return this.#ask((events, session, table) => makeTable(session, table, events.columns, '(due_ms)'))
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
    return promised((waiter) => this.#relay.flush(waiter))
  }

  close(): Promise<void> {
    return promised((waiter) => this.#relay.close(waiter))
  }

  async #publish({ message_id: messageId, topic, event }: EventRow): Promise<void> {
    const name = messageId.slice(0, messageId.lastIndexOf('/'))
    const headers = { 'fenbu-gid': callerOf(name) ?? name }
    await this.#topics
      .get(topic)!
      .publish(JSON.parse(event) as never, { messageId, headers, timeoutMs: SEND_MS })
  }

  #ask<Result>(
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
