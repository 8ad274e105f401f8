// The MySQL cases use sharedMariaDb, so the deep run repeats this file on MySQL.
import { setImmediate } from 'node:timers/promises'
import { describe, expect, it, vi } from 'vitest'
import { openOutbox } from '../../src/transaction/index.ts'
import { repeatsInDeepRun } from '../effort.ts'
import { closing, openShop, recordingTopic } from '../sql/clients/databases.ts'
import { gate } from '../transaction/manual-timeout.ts'

const DIALECTS = ['postgres', 'mysql', 'sqlite']
const TEXTS = ['键😀', `'); --`, '\\', '$1', '?', '$&', '),(']
const on = (...names) => names.flatMap((name) => DIALECTS.map((dialect) => [name, dialect]))
const numbers = (length) => Array.from({ length }, (_, at) => at)

async function open(name, dialect, more = {}) {
  const shop = await openShop(name, dialect)
  const plain = { ...recordingTopic(), name: 'plain', ...more }
  const ordered = { ...recordingTopic(true), ...more }
  const outbox = await closing(openOutbox(shop.client, { service: 'shop', topics: [plain, ordered] }))
  return { ...shop, plain, ordered, outbox }
}

describe.each([
  ...on('driver'),
  ...repeatsInDeepRun(...on('prisma', 'drizzle', 'typeorm', 'kysely', 'knex', 'sequelize'), [
    'drizzlePostgresJs',
    'postgres',
  ]),
])('publishAll with %s on %s', (name, dialect) => {
  // postgres-js may keep a statement of an ended transaction in its queue for ever, so that the call never settles.
  const unlessStranded = (calling) => (name === 'drizzlePostgresJs' ? undefined : calling)

  it('stores events with and without options', async () => {
    const { transaction, plain, outbox } = await open(name, dialect)
    const at = new Date(Date.now() + 3_600_000)
    const events = [
      ...[...TEXTS, ...numbers(600)].map((event) => ({ event })),
      { event: 'later', at },
      { event: 'with headers', headers: { tenant: 'a' } },
    ]
    await transaction(async (tx) => {
      await outbox.publishAll(tx, plain, [])
      await outbox.publishAll(tx, plain, new Set(events))
    })

    await outbox.flush()
    await expect.poll(() => plain.events().toSorted()).toEqual(events.map(({ event }) => event).toSorted())
    expect(new Set(plain.sent.map(({ messageId }) => messageId)).size).toBe(events.length)
    for (const expected of events.slice(-2))
      expect(plain.sent.find(({ event }) => event === expected.event)).toMatchObject(expected)
  })

  it('keeps the order of each key across statements, concurrent calls and transactions', async () => {
    const { transaction, ordered, outbox } = await open(name, dialect)
    const keyOf = (event) => TEXTS[event % 3]
    const keyed = (from, to) =>
      numbers(to)
        .slice(from)
        .map((event) => ({ event, key: keyOf(event) }))
    await transaction((tx) =>
      Promise.all([
        outbox.publish(tx, ordered, 0, { key: keyOf(0) }),
        outbox.publishAll(tx, ordered, keyed(1, 502)),
        outbox.publish(tx, ordered, 502, { key: keyOf(502) }),
        outbox.publishAll(tx, ordered, keyed(503, 510)),
      ]),
    )
    await transaction((tx) => outbox.publishAll(tx, ordered, keyed(510, 520)))

    await expect.poll(() => ordered.sent.length).toBe(520)
    for (const key of TEXTS.slice(0, 3))
      expect(ordered.events().filter((event) => keyOf(event) === key)).toEqual(
        numbers(520).filter((event) => keyOf(event) === key),
      )
  })

  it('stores none if one event is invalid, also if the transaction commits', async () => {
    const checkOutboxEvent = async (event) => {
      if (event === 'refused') throw new Error('declined')
    }
    const { transaction, plain, ordered, outbox } = await open(name, dialect, { checkOutboxEvent })
    await transaction(async (tx) => {
      for (const [topic, events, error] of [
        [plain, [{ event: 'refused' }, { event: 1n }], /in events\[1\]/],
        [plain, [{ event: 1 }, { event: 'refused' }], /declined/],
        [plain, [{ event: 1 }, { event: 2, delay: 1 }], /no option "delay"/],
        [plain, [{ event: 1 }, 2], /events\[1\]/],
        [plain, 'ab', /an array or another iterable/],
        [ordered, [{ event: 1, key: 'k' }, { event: 2 }], /because it is ordered.*in events\[1\]/],
      ])
        await expect(outbox.publishAll(tx, topic, events)).rejects.toThrow(error)
    })

    await outbox.flush()
    expect([plain.sent, ordered.sent]).toEqual([[], []])
  })

  it('stores none of the events that are in flight at a rollback', async () => {
    const { transaction, insert, ordered, outbox } = await open(name, dialect)
    const events = numbers(1_001).map((event) => ({ event, key: 'k' }))
    for (const ticks of [0, 1, 3, 30, 300]) {
      let publishing: Promise<unknown>
      const failing = transaction(async (tx) => {
        publishing = outbox.publishAll(tx, ordered, events).catch(() => {})
        for (let tick = 0; tick < ticks; tick++) await setImmediate()
        throw new Error('declined')
      })
      await expect(failing).rejects.toThrow('declined')
      await transaction((tx) => insert(tx, ticks).then(() => unlessStranded(publishing)))
    }

    await outbox.flush()
    expect(ordered.sent).toEqual([])
  })

  it('stores no call that waits behind another at a rollback', async () => {
    const { transaction, insert, ordered, outbox } = await open(name, dialect)
    for (const round of numbers(5)) {
      let publishing: Promise<unknown>
      const failing = transaction(async (tx) => {
        const events = ['a', 'b'].map((key) => ({ event: round, key }))
        publishing = Promise.allSettled(numbers(3).map(() => outbox.publishAll(tx, ordered, events)))
        for (let tick = 0; tick < round; tick++) await setImmediate()
        throw new Error('declined')
      })
      await expect(failing).rejects.toThrow('declined')
      await transaction((tx) => insert(tx, round).then(() => unlessStranded(publishing)))
    }

    await outbox.flush()
    expect(ordered.sent).toEqual([])
  })

  it('stores nothing in the next transaction after an asynchronous check', async () => {
    const checked = gate()
    const shop = await open(name, dialect, { checkOutboxEvent: () => checked.opened })
    const { transaction, insert, plain, ordered, outbox } = shop
    const publishBoth = (tx, events) =>
      Promise.allSettled([
        outbox.publishAll(
          tx,
          plain,
          events.map((event) => ({ event })),
        ),
        outbox.publishAll(
          tx,
          ordered,
          events.map((event) => ({ event, key: 'k' })),
        ),
      ])

    let results: Promise<unknown>
    const failing = transaction(async (tx) => {
      results = publishBoth(tx, [1, 2])
      await insert(tx, 1)
      await setImmediate()
      throw new Error('declined')
    })
    await expect(failing).rejects.toThrow('declined')
    await transaction(async (tx) => {
      const committed = publishBoth(tx, [3, 4])
      await insert(tx, 2)
      checked.open()
      await Promise.all([unlessStranded(results), committed])
    })

    await outbox.flush()
    await expect
      .poll(() => [plain.events().toSorted(), ordered.events()])
      .toEqual([
        [3, 4],
        [3, 4],
      ])
  })

  it('names the option schema after a test has dropped the tables', async () => {
    const { transaction, query, plain, outbox } = await open(name, dialect)
    await outbox.close()
    await query('drop table fenbu_event')
    await expect(transaction((tx) => outbox.publish(tx, plain, 1))).rejects.toThrow('the option schema')
  })
})

describe.each(DIALECTS)('a rollback between the statements of publishAll on %s', (dialect) => {
  it.each([
    ['to a savepoint', ['rollback to savepoint before_events']],
    ['that the next transaction follows at once', ['rollback', 'begin']],
  ])('stores no event, if it is one %s', async (_, rollback) => {
    const { transaction, raw, query, plain, ordered, outbox } = await open('driver', dialect)
    await outbox.close()
    await transaction((tx) => outbox.publish(tx, ordered, 'earlier', { key: 'k' }))

    for (const [topic, options] of [
      [plain, {}],
      [ordered, { key: 'k' }],
    ])
      await transaction(async (tx) => {
        await raw(tx, 'savepoint before_events')
        const method = dialect === 'sqlite' ? 'prepare' : 'query'
        const send = tx[method].bind(tx)
        let inserts = 0
        const spy = vi.spyOn(tx, method).mockImplementation((sent, ...values) => {
          // MySQL's check precedes each insert, and must be directly before it.
          const marker = dialect === 'mysql' ? 'set transaction' : 'insert into'
          if ((sent.text ?? sent.sql ?? sent).includes(marker) && ++inserts === 2)
            for (const text of rollback) void (dialect === 'sqlite' ? tx.exec(text) : send(text))
          return send(sent, ...values)
        })
        await outbox.publishAll(
          tx,
          topic,
          numbers(1_001).map((event) => ({ event, ...options })),
        )
        spy.mockRestore()
        expect(inserts).toBeGreaterThan(2)
      })

    expect(await query('select 1 from fenbu_event')).toHaveLength(1)
  })
})

describe.each(['postgres', 'mysql'])('publishAll on %s', (dialect) => {
  it('takes one insert for 500 events or 1 MiB', async () => {
    const { transaction, query, plain, outbox } = await open('driver', dialect)
    await outbox.close()
    const insertsOf = (events) =>
      transaction(async (tx) => {
        const spy = vi.spyOn(tx, 'query')
        await outbox.publishAll(
          tx,
          plain,
          events.map((event) => ({ event })),
        )
        const texts = spy.mock.calls.map(([sent]) => sent.text ?? sent.sql ?? sent)
        spy.mockRestore()
        return texts.filter((text) => text.includes('insert into')).length
      })

    expect(await insertsOf(numbers(10_000))).toBe(20)
    expect(await insertsOf(Array(30).fill('x'.repeat(300_000)))).toBe(10)
    expect(Number((await query('select count(*) as n from fenbu_event'))[0].n)).toBe(10_030)
  })

  it('does not deadlock with a call that has the same keys in the opposite order', async () => {
    const { transaction, ordered, outbox } = await open('driver', dialect)
    await outbox.close()
    const events = numbers(1_200).map((event) => ({ event, key: `key ${event}` }))
    const publish = (some) => transaction((tx) => outbox.publishAll(tx, ordered, some))
    for (let round = 0; round < 2; round++)
      await expect(Promise.all([publish(events), publish(events.toReversed())])).resolves.toHaveLength(2)
  })
})

it('stores no event after a commit between the counters and the events, on MySQL without strict mode', async () => {
  const { client, query, ordered, outbox } = await open('driver', 'mysql')
  await outbox.close()
  const tx = await client.getConnection()
  const send = tx.query.bind(tx)
  await send(`set sql_mode = ''`)
  await send('begin')
  vi.spyOn(tx, 'query').mockImplementation(async (...values) => {
    const result = await send(...values)
    if (JSON.stringify(values).includes('on duplicate key')) await send('commit')
    return result
  })

  const events = [1, 2].map((event) => ({ event, key: 'k' }))
  const publishing = outbox.publishAll(tx, ordered, events).finally(() => tx.destroy())
  await expect(publishing).rejects.toMatchObject({ code: 'TX_NOT_IN_TRANSACTION' })
  expect(await query('select * from fenbu_event')).toEqual([])
})
