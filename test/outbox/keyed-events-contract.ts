import { expect, it, onTestFinished, vi } from 'vitest'
import { mysqlEventSql } from '../../src/outbox/store/mysql.ts'
import { postgresEventSql } from '../../src/outbox/store/postgres.ts'
import { sqliteEventSql } from '../../src/outbox/store/sqlite.ts'
import { connect, type DatabaseHandle, type Transactions } from '../../src/transaction/index.ts'
import { rowsIn } from '../transaction/committed-rows.ts'
import { openFileBank } from '../transaction/file-bank.ts'
import { gate } from '../transaction/manual-timeout.ts'
import { destinationOf, traceSuffix } from './event-rows.ts'

const WAIT = { timeout: 30_000 }

interface Published {
  readonly event: unknown
  readonly key?: string
  readonly at?: Date
  readonly mayBeDuplicate?: boolean
  readonly headers?: object
}

/** A process with one database, an ordered and a plain topic, and a broker that refuses what `refuses` selects. */
async function start(database: DatabaseHandle, sent: Published[], refuses = (_event: unknown) => false) {
  const publish = async (
    event: unknown,
    {
      key,
      at,
      mayBeDuplicate,
      headers: { 'fenbu-gid': _, ...headers },
    }: Omit<Published, 'event'> & { headers: { 'fenbu-gid': string } },
  ): Promise<void> => {
    if (refuses(event)) throw new Error('the broker refuses it')
    sent.push({
      event,
      ...(key && { key }),
      ...(at && { at }),
      ...(Object.keys(headers).length > 0 && { headers }),
      ...(key && mayBeDuplicate && { mayBeDuplicate }),
    })
  }
  const [steps, reminders] = [
    { name: 'steps', ordered: true, publish },
    { name: 'reminders', publish },
  ]
  const { log } = await openFileBank()
  const topics = [steps, reminders]
  const transactions = await connect({
    log,
    databases: { database },
    service: 'shop',
    topics,
    lockTimeoutMs: 60_000,
  })
  onTestFinished(() => transactions.close())
  return { transactions, steps, reminders }
}

function query(transactions: Transactions, database: DatabaseHandle, text: string): Promise<unknown[]> {
  return transactions.run(async (tx) => {
    const result = await ((await tx.use(database)) as { query(text: string): Promise<never> }).query(text)
    return (result as { rows?: unknown[] }).rows ?? result[0]
  })
}

const eventsOf = (sent: readonly Published[], key: string) =>
  sent.filter((one) => one.key === key).map(({ event }) => event)

/** The contract of events with a key or a delay, for every dialect. */
export function itNumbersKeyedEvents(open: () => Promise<DatabaseHandle>): void {
  it('a refused event holds back the later ones of its key only, and another process continues in order', async () => {
    const [database, sent] = [await open(), [] as Published[]]
    const first = await start(database, sent, (event) => event === 2)
    const numbers = Array.from({ length: 130 }, (_, at) => at)
    await first.transactions.run((tx) =>
      Promise.all(numbers.map((number) => tx.publish(first.steps, number, { key: '键' }))),
    )
    for (const event of ['x', 'y'])
      await first.transactions.run((tx) => tx.publish(first.steps, event, { key: 'other' }))
    await expect.poll(() => eventsOf(sent, 'other'), WAIT).toEqual(['x', 'y'])
    await expect
      .poll(() => first.transactions.problems, WAIT)
      .toEqual([expect.stringContaining('refuses it')])
    expect(eventsOf(sent, '键')).toEqual([0, 1])
    await first.transactions.close()
    await Promise.all([start(database, sent), start(database, sent)])
    await expect.poll(() => eventsOf(sent, '键'), WAIT).toEqual(numbers)
    // The first process had leased the refused event and those behind it, and the others cannot know which it has published.
    const flags = sent.filter(({ key }) => key === '键').map(({ mayBeDuplicate = false }) => mayBeDuplicate)
    expect([flags[0], flags[2], flags[3]]).toEqual([false, true, true])
  })

  it('an event is flagged if another relay counts its lease after this one has read it', async () => {
    const [database, sent] = [await open(), [] as Published[]]
    const { transactions, steps } = await start(database, sent)
    for (const sql of [sqliteEventSql, postgresEventSql, mysqlEventSql]) {
      const { take } = sql
      const spy = vi.spyOn(sql, 'take').mockImplementation(async (session, table, candidates, change) => {
        const ids = candidates.map(({ message_id: id }) => id)
        const isOfSuccessors = !change.assignments.includes('due_ms =')
        if (!isOfSuccessors) return take(session, table, candidates, change)

        // PostgreSQL finds the rows by their addresses, which an update changes. The next batch then takes them.
        spy.mockRestore()
        await sql.update(session, table, ids, 'leases = leases + 1', [])
        return take(session, table, candidates, change)
      })
      onTestFinished(() => spy.mockRestore())
    }
    await transactions.run(async (tx) => {
      for (const event of [1, 2]) await tx.publish(steps, event, { key: 'k' })
    })
    await expect
      .poll(() => sent, WAIT)
      .toEqual([
        { event: 1, key: 'k' },
        { event: 2, key: 'k', mayBeDuplicate: true },
      ])
  })

  it('the batch of a key ends before an event of another destination, and the later ones wait for that', async () => {
    const [database, sent] = [await open(), [] as Published[]]
    const { transactions, steps } = await start(database, sent)
    const redirect = (topic: string) =>
      query(
        transactions,
        database,
        `update fenbu_event set destination = '${destinationOf(topic)}' where event = '2'`,
      )
    await transactions.run(async (tx) => {
      for (const event of [1, 2, 3]) await tx.publish(steps, event, { key: 'k' })
      await redirect('other')
    })
    await expect.poll(() => rowsIn(database, 'fenbu_event'), WAIT).toBe(2)
    expect(eventsOf(sent, 'k')).toEqual([1])

    await redirect('steps')
    await expect.poll(() => sent.length, WAIT).toBe(3)
    expect(sent).toEqual([1, 2, 3].map((event) => ({ event, key: 'k' })))
  })

  it('a delayed event is stored with its time of delivery', async () => {
    const [database, sent] = [await open(), [] as Published[]]
    let isDown = true
    const { transactions, reminders } = await start(database, sent, () => isDown)
    const [beforeMs, at] = [Date.now(), new Date(Date.now() + 7_200_000)]
    await transactions.run(async (tx) => {
      await tx.publish(reminders, 'a', { delayMs: 3_600_000 })
      await tx.publish(reminders, 'b', { at })
    })
    const delayed = `select 1 from fenbu_event where deliver_at_ms = ${at.getTime()}`
    expect(await query(transactions, database, delayed)).toHaveLength(1)
    isDown = false
    await expect.poll(() => sent.length, WAIT).toBe(2)
    expect(sent).toContainEqual({ event: 'b', at })
    expect(sent.find(({ event }) => event === 'a')!.at!.getTime()).toBeGreaterThanOrEqual(
      beforeMs + 3_600_000,
    )
  })

  it('a missing key, a needless key and an invalid delay are refused before anything is stored', async () => {
    const { transactions, steps, reminders } = await start(await open(), [])
    for (const [topic, options] of [
      [steps, {}],
      [steps, { key: 'a', delayMs: 1 }],
      [reminders, { key: 'a' }],
      [reminders, { delayMs: -1 }],
    ] as const)
      await expect(transactions.run((tx) => tx.publish(topic, 1, options))).rejects.toMatchObject({
        code: 'OPTION_INVALID',
      })
  })

  it('an event with headers keeps its place in its key, and has the destination of the others', async () => {
    const [database, sent] = [await open(), [] as Published[]]
    const { transactions, steps } = await start(database, sent)
    const headers = { tenant: "租户'\0", count: 2 }
    const stored = await transactions.run(async (tx) => {
      for (const event of [1, 2, 3])
        await tx.publish(steps, event, { key: 'k', ...(event === 2 && { headers }) })
      return query(
        transactions,
        database,
        `select seq from fenbu_event where destination = '${destinationOf('steps')}'`,
      )
    })
    expect(stored).toHaveLength(3)
    await expect
      .poll(() => sent, WAIT)
      .toEqual([
        { event: 1, key: 'k' },
        { event: 2, key: 'k', headers },
        { event: 3, key: 'k' },
      ])
  })

  it('reads the rows of version 3', async () => {
    const [database, sent] = [await open(), [] as Published[]]
    const { transactions } = await start(database, sent)
    const event = `1${traceSuffix({ traceparent: 't' })}`
    const row = `('g/1', '#.headers.reminders', '${event}', '{"headers":{"tenant":"a"}}')`
    await query(
      transactions,
      database,
      `insert into fenbu_event (message_id, topic, event, options) values ${row}`,
    )
    await expect.poll(() => sent, WAIT).toEqual([{ event: 1, headers: { tenant: 'a', traceparent: 't' } }])
  })

  it('reads the rows of version 1', async () => {
    const [database, sent] = [await open(), [] as Published[]]
    const { transactions } = await start(database, sent)
    const rows = `('g/2', 'steps', '2', '{"key":"k"}', 'h', 8), ('g/1', 'steps', '1', '{"key":"k"}', 'h', 7)`
    const columns = 'message_id, topic, event, options, key_hash, seq'
    await query(transactions, database, `insert into fenbu_event (${columns}) values ${rows}`)
    await expect.poll(() => eventsOf(sent, 'k'), WAIT).toEqual([1, 2])
  })
}

/** The same, where several transactions write at a time. */
export function itOrdersConcurrentKeyedEvents(open: () => Promise<DatabaseHandle>): void {
  it('a transaction waits for an open one with the same key, and for none with another key', async () => {
    const [database, sent] = [await open(), [] as Published[]]
    const { transactions, steps } = await start(database, sent)
    const [begun, over] = [gate(), gate()]
    const slow = transactions.run(async (tx) => {
      await tx.publish(steps, 1, { key: 'a' })
      begun.open()
      await over.opened
      await tx.publish(steps, 2, { key: 'a' })
    })
    await begun.opened
    const publish = () => transactions.run((tx) => tx.publish(steps, 3, { key: 'a' }))
    // Above READ COMMITTED, the wait ends with a conflict.
    const waiting = publish().catch((error) =>
      error.code === 'TX_CONFLICT' ? publish() : Promise.reject(error),
    )
    try {
      await transactions.run((tx) => tx.publish(steps, 'x', { key: 'b' }))
      await expect.poll(() => sent, WAIT).toEqual([{ event: 'x', key: 'b' }])
    } finally {
      over.open()
    }
    await Promise.all([slow, waiting])
    await expect.poll(() => eventsOf(sent, 'a'), WAIT).toEqual([1, 2, 3])
  })

  it('the counter of a key is deleted after a day without an event', async () => {
    const [database, sent] = [await open(), [] as Published[]]
    const { transactions, steps } = await start(database, sent)
    await transactions.run((tx) => tx.publish(steps, 1, { key: 'old' }))
    await query(transactions, database, `update fenbu_event_key set seq = seq - ${25 * 3_600_000_000}`)
    await transactions.run((tx) => tx.publish(steps, 2, { key: 'young' }))
    await start(database, sent)
    await expect.poll(() => rowsIn(database, 'fenbu_event_key'), WAIT).toBe(1)
  })

  it('the sweep skips an expired counter that a transaction uses, and so cannot deadlock with it', async () => {
    const [database, sent] = [await open(), [] as Published[]]
    const { transactions, steps } = await start(database, sent)
    for (const key of ['a', 'b', 'c']) await transactions.run((tx) => tx.publish(steps, 1, { key }))
    await query(transactions, database, `update fenbu_event_key set seq = seq - ${25 * 3_600_000_000}`)
    const [begun, over] = [gate(), gate()]
    const slow = transactions.run(async (tx) => {
      await tx.publish(steps, 2, { key: 'b' })
      begun.open()
      await over.opened
      for (const key of ['a', 'c']) await tx.publish(steps, 2, { key })
    })
    await begun.opened
    try {
      await start(database, sent)
      await expect.poll(() => rowsIn(database, 'fenbu_event_key'), WAIT).toBeLessThanOrEqual(1)
    } finally {
      over.open()
    }
    await slow
    for (const key of ['a', 'b', 'c']) await expect.poll(() => eventsOf(sent, key), WAIT).toEqual([1, 2])
  })
}
