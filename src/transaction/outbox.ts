import { claimMsOf } from './claim.ts'
import { Relay } from './core/index.ts'
import type { Database, TableSql } from './database.ts'
import { promised, tell } from './promised.ts'
import { withSession } from './session.ts'

/** What is used of a topic of `fenbu/mq`. */
export interface EventTopic<Event = never> {
  readonly name: string
  publish(event: Event, options: { readonly messageId: string; readonly timeoutMs: number }): Promise<void>
}

interface Row {
  readonly message_id: string
  readonly topic: string
  readonly event: string
}

/** Message id, topic, event as JSON. */
export const KEEP_EVENT = 'insert into fenbu_outbox (message_id, topic, event) values ($1, $2, $3)'

/** How long the broker may take, ms. */
const SEND_MS = 20_000
/** How many are sent at a time. */
const SENDING_MAX = 100

/** What it says to its table. Lists are JSON. */
function statementsOf({ nowMs, free, texts }: TableSql, claimMs: number) {
  return {
    /** `due_ms`: from when on it may be sent; later once somebody is about to. */
    columns: `message_id text primary key, topic text not null, event text not null,
  due_ms bigint not null default (${nowMs})`,
    /** Topics. Whoever takes events has a while to send them, without a transaction; after that others do. */
    take: `with due as (
  select message_id from fenbu_outbox where due_ms <= ${nowMs} and topic in ${texts('$1')}
  order by due_ms limit ${SENDING_MAX} ${free}
)
update fenbu_outbox set due_ms = ${nowMs} + ${claimMs}
where message_id in (select message_id from due) returning message_id, topic, event`,
    /** Message ids. */
    sent: `delete from fenbu_outbox where message_id in ${texts('$1')}`,
    /** Message ids. Others go first, and these the next time that somebody looks. */
    notSent: `update fenbu_outbox set due_ms = ${nowMs} + 500 where message_id in ${texts('$1')}`,
  }
}

/** Sends what was published in committed transactions of one database, and forgets what the broker has. */
export class Outbox {
  readonly #database: Database
  readonly #topics: ReadonlyMap<string, EventTopic>
  readonly #statements: ReturnType<typeof statementsOf>
  readonly #relay = new Relay<Row>({
    takenMax: SENDING_MAX,
    take: (waiter) => tell(waiter, this.#query<Row>(this.#statements.take, [...this.#topics.keys()])),
    publish: (row, waiter) => tell(waiter, this.#publish(row)),
    forget: (rows, waiter) => tell(waiter, this.#change(this.#statements.sent, rows)),
    postpone: (rows, waiter) => tell(waiter, this.#change(this.#statements.notSent, rows)),
  })

  constructor(database: Database, topics: ReadonlyMap<string, EventTopic>, leaseMs: number) {
    this.#database = database
    this.#topics = topics
    this.#statements = statementsOf(database.dialect.tables!, claimMsOf(leaseMs))
  }

  open(): Promise<void> {
    const { makeTable } = this.#database.dialect.tables!
    return withSession(this.#database, (session) =>
      makeTable(session, 'fenbu_outbox', this.#statements.columns, '(due_ms)'),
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

  close(): Promise<void> {
    return promised((waiter) => this.#relay.close(waiter))
  }

  async #publish({ message_id: messageId, topic, event }: Row): Promise<void> {
    await this.#topics.get(topic)!.publish(JSON.parse(event) as never, { messageId, timeoutMs: SEND_MS })
  }

  async #change(text: string, rows: readonly Row[]): Promise<void> {
    const ids = rows.map(({ message_id }) => message_id)
    await this.#query(text, ids)
  }

  #query<Row>(text: string, values: readonly string[]): Promise<readonly Row[]> {
    return withSession(this.#database, (session) => session.query<Row>(text, [JSON.stringify(values)]))
  }
}
