import { expect, it, onTestFinished } from 'vitest'
import { EventStore } from '../../src/outbox/store/event-store.ts'
import { KeyQueries } from '../../src/outbox/store/key-queries.ts'
import type { Session } from '../../src/sql/internal.ts'
import { withSession } from '../../src/sql/table-database.ts'
import { workLeaseMsOf } from '../../src/sql/work-lease.ts'
import { connect, type DatabaseHandle, outsideTransaction } from '../../src/transaction/index.ts'
import { databaseOf } from '../../src/transaction/resource/databases.ts'
import { mysqlDialect } from '../../src/transaction/resource/mysql/dialect.ts'
import { destinationOf, insertEvent } from '../outbox/event-rows.ts'
import { itNumbersKeyedEvents, itOrdersConcurrentKeyedEvents } from '../outbox/keyed-events-contract.ts'
import { rowsIn } from './committed-rows.ts'
import { openFileBank } from './file-bank.ts'
import { gate } from './manual-timeout.ts'

const DAY_MS = 24 * 3_600_000
/** Some collation or some quoting takes two of these for the same, or for the end of a text. */
const TEXTS = ['a', 'A', 'a ', 'á', '键', '盘', '😀', '😁', `'); --`, '\\', '$1', '?']

/** A process with this one database, and a topic whose broker is the test. */
async function start(database: DatabaseHandle, failure?: Error) {
  const sent: unknown[] = []
  const topic = {
    name: '订单.created',
    async publish(event: unknown): Promise<void> {
      if (failure) throw failure
      sent.push(event)
    },
  }
  const { log } = await openFileBank()
  const transactions = await connect({
    log,
    databases: { database },
    service: 'shop',
    topics: [topic],
    lockTimeoutMs: 60_000,
  })
  onTestFinished(() => transactions.close())
  const handled: unknown[] = []
  const query = (text: string) =>
    transactions.run(async (tx) => {
      await ((await tx.use(database)) as { query(text: string): Promise<unknown> }).query(text)
    })
  return {
    transactions,
    topic,
    sent,
    handled,
    handle: transactions.idempotent('pay', database, async (message) => void handled.push(message)),
    publish: (events: readonly unknown[]) =>
      transactions.run(async (tx) => {
        for (const event of events) await tx.publish(topic, event)
      }),
    query,
    age: (days: number) => query(`update fenbu_barrier set made_ms = made_ms - ${days * DAY_MS}`),
  }
}

/** Deletes one batch of the barrier rows that are older than 30 days. True if more may be left. */
function sweep(handle: DatabaseHandle): Promise<boolean> {
  const database = databaseOf('database', handle)
  const { removeExpired, nowMs } = database.dialect.tables!
  const expiry = { key: ['gid', 'branch', 'op'], column: 'made_ms', before: `${nowMs} - ${30 * DAY_MS}` }
  return withSession(database, (session) => removeExpired(session, 'fenbu_barrier', expiry))
}

function eventsIn(database: DatabaseHandle): Promise<number> {
  return rowsIn(database, 'fenbu_event')
}

/** The contract of the outbox and of idempotent handlers, for every dialect. */
export function itKeepsMessages(open: () => Promise<DatabaseHandle>): void {
  itNumbersKeyedEvents(open)

  it('events leave as they were when the transaction has committed, and only then', async () => {
    const database = await open()
    const { transactions, topic, sent } = await start(database)
    const failing = transactions.run(async (tx) => {
      await tx.publish(topic, 'never')
      throw new Error('sold out')
    })
    await expect(failing).rejects.toThrow('sold out')
    const events = [...TEXTS, 'long'.repeat(20_000)]
    await transactions.run(async (tx) => {
      for (const event of events) await tx.publish(topic, event)
      expect(sent).toEqual([])
    })
    await expect.poll(() => eventsIn(database)).toBe(0)
    expect(sent.sort()).toEqual(events.sort())
  })

  it('close() publishes the events that were committed during a batch', async () => {
    const database = await open()
    const { transactions, topic, sent, publish } = await start(database)
    const [sending, confirmed] = [gate(), gate()]
    topic.publish = async (event) => {
      sending.open()
      await confirmed.opened
      sent.push(event)
    }
    await publish(['a'])
    await sending.opened
    await publish(['b'])
    const closed = transactions.close()
    setImmediate(confirmed.open)
    await closed
    expect([sent, await eventsIn(database)]).toEqual([['a', 'b'], 0])
  })

  it('events wait while the broker is away, and are sent by another process if theirs has ended', async () => {
    const database = await open()
    const first = await start(database, new Error('the broker is away'))
    await first.publish(['a'])
    await expect.poll(() => first.transactions.problems).toEqual([expect.stringContaining('broker is away')])
    await first.transactions.close()
    const second = await start(database)
    await expect.poll(() => second.sent).toEqual(['a'])
    expect(second.transactions.problems).toEqual([])
  })

  it('an event is leased by one of several concurrent relays, and by none without its topic', async () => {
    const handle = await open()
    const { transactions, topic } = await start(handle)
    await transactions.run(async (tx) => {
      const client = (await tx.use(handle)) as { query(text: string): Promise<unknown> }
      await client.query(insertEvent('other'))
    })
    const database = databaseOf('database', handle)
    const takeAtOnce = async (name: string) => {
      const { events } = new EventStore(database)
      const table = { name: 'fenbu_event', by: (_: string, alias = '') => `fenbu_event ${alias}` }
      const topics = new Map([[destinationOf(name), name]])
      const selection = { topics, skippedIds: [], workLeaseMs: workLeaseMsOf(DAY_MS) }
      const lease = (session: Session) =>
        new KeyQueries(events, session, table, selection).leaseOldest({ events: 10, bytes: 1_000 })
      const other = () => withSession(database, lease)
      let overtaking: ReturnType<typeof other> | undefined
      const own = await withSession(database, (session) => {
        // The other relay runs right after this one has read the events.
        const query: typeof session.query = (...asked) =>
          session.query<never>(...asked).finally(async () => {
            if (asked[0].includes('fenbu_event')) {
              overtaking ??= other()
              await overtaking
            }
          })
        return lease({ ...session, query })
      })
      return [...own.rows, ...(await overtaking!).rows]
    }
    expect(await takeAtOnce(topic.name)).toEqual([])
    expect(await takeAtOnce('other')).toMatchObject([
      { messageId: 'a/1', topic: 'other', text: '1', isOriginal: true },
    ])
  })

  it('a message is handled once, and identified by every byte of its id', async () => {
    const { handle, handled } = await start(await open())
    const ids = [...TEXTS, `${'x'.repeat(799)}1`, `${'x'.repeat(799)}2`]
    for (const messageId of ids) await Promise.all([1, 2, 3].map(() => handle(messageId, { messageId })))
    expect(handled).toEqual(ids)
    await expect(handle(1, { messageId: '键'.repeat(267) })).rejects.toThrow('up to 800 bytes')
  })

  it('another message under the id of one that was handled is refused each time, and not taken for a copy', async () => {
    const { handle, handled } = await start(await open())
    for (let times = 0; times < 2; times++) {
      await handle(10, { messageId: 'bill-1' })
      await expect(handle(20, { messageId: 'bill-1' })).rejects.toMatchObject({
        code: 'TX_KEY_REUSED',
        message: expect.stringContaining('with the id bill-1'),
      })
    }
    expect(handled).toEqual([10])
  })

  it('a message is remembered for 30 days', async () => {
    const database = await open()
    const first = await start(database)
    await first.handle('old', { messageId: 'old' })
    await first.age(2)
    await first.handle('young', { messageId: 'young' })
    await first.age(29)
    const { handle, handled } = await start(database)
    await handle('young', { messageId: 'young' })
    await expect.poll(() => rowsIn(database, `fenbu_barrier where gid = 'old'`)).toBe(0)
    for (const messageId of ['old', 'young']) await handle(messageId, { messageId })
    expect(handled).toEqual(['old'])
  })

  it.each(['=', '<>'])(
    `a message is new, and then remembered again, if the sweep has deleted only its row with op %s 'handled'`,
    async (operator) => {
      const database = await open()
      const { handle, handled, age, query } = await start(database)
      await handle('first', { messageId: 'other' })
      await handle(1, { messageId: 'a' })
      await age(31)
      await query(`delete from fenbu_barrier where gid = 'a' and op ${operator} 'handled'`)
      await handle(1, { messageId: 'a' })
      await sweep(database)
      await handle(1, { messageId: 'a' })
      await expect(handle(2, { messageId: 'a' })).rejects.toMatchObject({ code: 'TX_KEY_REUSED' })
      expect(handled).toEqual(['first', 1, 1])
    },
  )

  it('expired rows are deleted in bounded batches, until none is left', async () => {
    const handle = await open()
    const first = await start(handle)
    await first.handle(1, { messageId: 'young' })
    await first.transactions.close()
    const young = await rowsIn(handle, 'fenbu_barrier')
    const rows = Array.from({ length: 2_500 }, (_, at) => `('${at}', 'pay', 'handled', 1)`)
    const second = await start(handle)
    await second.query(`insert into fenbu_barrier (gid, branch, op, made_ms) values ${rows}`)
    expect(await sweep(handle)).toBe(true)
    expect(await rowsIn(handle, 'fenbu_barrier')).toBeGreaterThanOrEqual(young + 1_500)
    await second.handle(1, { messageId: 'young' })
    await expect.poll(() => rowsIn(handle, 'fenbu_barrier')).toBe(young)
    expect([second.handled, second.transactions.problems]).toEqual([[], []])
  })
}

/** The same, where several write at a time. */
export function itPassesOpenTransactions(open: () => Promise<DatabaseHandle>): void {
  itOrdersConcurrentKeyedEvents(open)

  it('concurrent duplicates of a message are all skipped without an error', async () => {
    const { handle, handled } = await start(await open())
    const ids = ['a', 'b', 'c', 'd', 'e']
    for (const messageId of [...ids, ...ids])
      await Promise.all([1, 2, 3, 4].map(() => handle(messageId, { messageId })))
    expect(handled).toEqual(ids)
  })

  it('the sweep does not wait for a transaction that has found expired rows, and so cannot deadlock with it', async () => {
    const database = await open()
    const first = await start(database)
    await first.handle(1, { messageId: 'young' })
    await first.transactions.close()
    // This process has no handler that is in use, and so no sweep of its own.
    const { transactions, query } = await start(database)
    const rows = Array.from({ length: 250 }, (_, at) => `('${1_000 + at}', 'pay', 'handled', ${at})`)
    const insert = 'insert into fenbu_barrier (gid, branch, op, made_ms) values'
    await query(`${insert} ${rows}`)
    const isInnoDb = databaseOf('database', database).dialect === mysqlDialect
    await transactions.run(async (tx) => {
      const client = (await tx.use(database)) as { query(text: string): Promise<unknown> }
      // InnoDB locks the rows that an insert finds, and PostgreSQL does not.
      await client.query(
        `${insert} ${rows.slice(1)} ${isInnoDb ? 'on duplicate key update op = op' : 'on conflict do nothing'}`,
      )
      // Not `true`, although a whole batch is locked: the sweep would repeat it without a pause.
      expect(await outsideTransaction(() => sweep(database))).toBe(false)
      expect(await rowsIn(database, `fenbu_barrier where gid = '1000'`)).toBe(0)
    })
    while (await sweep(database));
    expect(await rowsIn(database, `fenbu_barrier where gid <> 'young'`)).toBe(0)
  })

  it('a transaction that has not ended holds up neither other events nor other messages', async () => {
    const database = await open()
    const first = await start(database)
    for (const messageId of TEXTS) await first.handle(1, { messageId })
    await first.age(31)
    const [begun, over] = [gate(), gate()]
    const slow = first.transactions.run(async (tx) => {
      const client = (await tx.use(database)) as { query(text: string): Promise<unknown> }
      await client.query(`insert into fenbu_barrier (gid, branch, op) values ('b', 'pay', 'handled')`)
      await tx.publish(first.topic, 'slow')
      begun.open()
      await over.opened
    })
    await begun.opened
    try {
      // It finds the tables in use, and expired barrier rows.
      const second = await start(database)
      await second.handle(1, { messageId: 'a' })
      await second.publish(TEXTS)
      await expect.poll(() => eventsIn(database)).toBe(0)
      expect([...first.sent, ...second.sent].sort()).toEqual([...TEXTS].sort())
    } finally {
      over.open()
    }
    await slow
  })
}
