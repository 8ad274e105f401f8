// The MySQL cases use sharedMariaDb, so the deep run repeats this file on MySQL.
import { readFileSync } from 'node:fs'
import { deserialize, serialize } from 'node:v8'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect, openInbox } from '../../src/transaction/index.ts'
import { startRealPgBouncer } from '../interop/real-pgbouncer.ts'
import { closing, openDatabase, openShop } from '../sql/clients/databases.ts'
import { inCents, openDeliveries, withDefault } from '../transaction/changed-schemas.ts'
import { openPgPool } from '../transaction/pools.ts'

const inPlace = (order) => Object.assign(order, { seen: true })
const TRANSFORMS = [undefined, (order) => order, withDefault, inCents, inPlace]

async function openConsumer(dialect) {
  const shop = await openShop('driver', dialect)
  const inbox = await closing(openInbox(shop.client))
  const work = vi.fn(async () => {})
  return { ...shop, inbox, work, handle: inbox.idempotent('billing', work), deliver: await openDeliveries() }
}

describe("after a change of the consumer's schema", () => {
  it.each(['postgres', 'mysql', 'sqlite'])(
    'a duplicate is skipped and a reused id is refused on %s',
    async (dialect) => {
      const { handle, work, deliver, query } = await openConsumer(dialect)
      for (const [id, before] of TRANSFORMS.entries())
        for (const transform of [before, ...TRANSFORMS]) {
          expect(await deliver(handle, transform, `m${id}`, { total: 1 })).toBe('done')
          expect(await deliver(handle, transform, `m${id}`, { total: 2 })).toBe('TX_KEY_REUSED')
        }

      await query(readFileSync(new URL('fixtures/message-rows-2.sql', import.meta.url), 'utf8'))
      expect(await deliver(handle, withDefault, 'stored', { total: 1 })).toBe('done')
      // This body equals what the schema has made of the first.
      expect(await deliver(handle, inCents, 'stored', { total: 100 })).toBe('TX_KEY_REUSED')
      expect(work).toHaveBeenCalledTimes(TRANSFORMS.length)
    },
  )

  it('once and transactions.idempotent skip a duplicate too, also with a handler timeout', async () => {
    const { client, url, transaction, inbox, work, deliver } = await openConsumer('postgres')
    const transactions = await closing(connect({ log: url, databases: { client } }))
    const once = (message, { messageId, subscription }) =>
      transaction((tx) => inbox.once(tx, { consumer: 'a', messageId, message, subscription }, work))

    for (const handle of [once, transactions.idempotent('b', client, work)])
      for (const transform of [inCents, withDefault])
        expect(await deliver(handle, transform, 'm', { total: 1 }, { handlerTimeoutMs: 60_000 })).toBe('done')
    expect(work).toHaveBeenCalledTimes(2)
  })

  it('the messages of another codec are compared by their bytes', async () => {
    const { handle, work, deliver } = await openConsumer('sqlite')
    const codec = { contentType: 'application/x-v8', encode: serialize, decode: deserialize }
    const send = (transform, total) =>
      deliver(handle, (map) => transform(Object.fromEntries(map)), 'm', new Map([['total', total]]), {
        codec,
      })

    expect([await send(inCents, 1), await send(withDefault, 1), await send(withDefault, 2)]).toEqual([
      'done',
      'done',
      'TX_KEY_REUSED',
    ])
    expect(work).toHaveBeenCalledOnce()
  })
})

it('two parts of a body that share its id are not taken for duplicates', async () => {
  const { handle, deliver } = await openConsumer('sqlite')
  const handleEach = async ({ lines }, context) => {
    for (const line of lines) await handle(line, context)
  }
  expect(await deliver(handleEach, withDefault, 'm', { lines: [{ sku: 'a' }, { sku: 'b' }] })).toBe(
    'TX_KEY_REUSED',
  )
})

it('a message with one statement takes three round trips on a pool of pg, also behind PgBouncer', async () => {
  const bouncer = await startRealPgBouncer((await openDatabase('postgres')).url)
  onTestFinished(() => bouncer.stop())
  const pool = await openPgPool({ connectionString: bouncer.url, max: 1 })
  const inbox = await openInbox(pool)
  // This stops the sweep, whose statements would be counted.
  await inbox.close()
  const settings = []
  const handle = inbox.idempotent('billing', async (_, tx) => {
    settings.push(
      ...(await tx.query(`select current_setting('client_connection_check_interval') as check`)).rows,
    )
  })
  const deliver = (messageId) => handle({}, { messageId, signal: new AbortController().signal })
  await deliver('first')

  const client = await pool.connect()
  const sent = vi.spyOn(client, 'query')
  client.release()
  const messageId = `订单'; \\ $1 $&`
  await deliver(messageId)
  expect(sent).toHaveBeenCalledTimes(3)
  await deliver(messageId)
  expect(settings).toEqual([{ check: '250ms' }, { check: '250ms' }])

  // A message that is refused before its first statement leaves the connection as it was.
  await expect(deliver('')).rejects.toMatchObject({ code: 'OPTION_INVALID' })
  expect((await pool.query('begin; rollback')).map(({ command }) => command)).toEqual(['BEGIN', 'ROLLBACK'])
  expect((await pool.query('select from fenbu_barrier where gid = $1', [messageId])).rowCount).toBe(2)
})

it('on a pool of pg, nothing commits after a rollback that bypassed tx, a caught error or a failed deferred trigger', async () => {
  const pool = await openPgPool({ connectionString: (await openDatabase('postgres')).url, max: 1 })
  await pool.query(`create table item (id int);
    create function refuse() returns trigger language plpgsql as 'begin raise insufficient_privilege; end';
    create constraint trigger refuse after insert on item initially deferred for each row when (new.id = 2) execute function refuse()`)
  const client = await pool.connect()
  client.release()
  const inbox = await closing(openInbox(pool))
  const codeOf = (work) =>
    inbox
      .idempotent('billing', (_, tx) => work(tx))({}, { messageId: 'm' })
      .catch(({ code }) => code)

  expect(await codeOf(() => client.query('rollback; begin; insert into item values (1)'))).toBe(
    'TX_ENDED_WITHIN',
  )
  expect(await codeOf((tx) => tx.query('select 1 / 0').catch(() => {}))).toBe('TX_ABORTED')
  expect(await codeOf((tx) => tx.query('insert into item values (2)'))).toBe('42501')
  expect((await pool.query('select from item union all select from fenbu_barrier')).rowCount).toBe(0)

  // A partial commit that bypasses tx leaves the message unfinished.
  expect(await codeOf((tx) => tx.query('commit; select 1 / 0'))).toBe('TX_STATEMENT_REFUSED')
  expect(await codeOf(() => client.query('commit; select 1 / 0'))).toBe('22012')
  expect(await codeOf(async () => {})).toBe('TX_ENDED_WITHIN')
})
