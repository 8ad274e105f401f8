import { once } from 'node:events'
import { promisify } from 'node:util'
import pg from 'pg'
import { describe, expect, it } from 'vitest'
import { thirdPartyPackage } from '../interop/third-party.ts'
import { openMysqlPool, openPgPool } from './pools.ts'
import {
  DECLINED,
  insert,
  itNestsInnerTransactions,
  itTranslatesWholeTexts,
  NOTHING,
  openItems,
  REFUSED,
  sendAll,
} from './proxy-contract.ts'

/** Each way commits one inner transaction and rolls one back; nothing is committed until the outer transaction is. */
async function checkWaysOfSending(database, ways) {
  const { run, committed } = await openItems(database)
  const work = async (client) => {
    for (const [at, send] of ways.entries())
      for (const text of ['begin', insert(at), 'commit', 'begin', insert(100 + at), 'rollback'])
        await send(client, text)
  }
  await expect(run((client) => work(client).then(() => Promise.reject(DECLINED)))).rejects.toBe(DECLINED)
  expect(await committed()).toEqual(NOTHING)
  await run(work)
  expect(await committed()).toEqual({ ids: [...ways.keys()], transactions: 1 })
}

describe('a lent client of pg', () => {
  const enders = [
    "prepare transaction 'x'",
    'commit and chain',
    "commit prepared 'x'",
    'discard all',
    'select 1; abort and chain',
  ]
  itNestsInnerTransactions(openPgPool, enders)
  itTranslatesWholeTexts(openPgPool, 'TX_ABORTED', [
    `'it''s; commit; \\'`,
    `E'\\'; commit;'`,
    `E'a'\n'\\'; commit;'`,
    '$$; commit;$$',
    "$a$ ' $$; commit;$a$",
    `/* /* */ ; ' */ '; commit;'`,
  ])

  it('translates every way of sending a statement', async () => {
    await checkWaysOfSending(await openPgPool(), [
      (client, text) => client.query({ text, values: [], rowMode: 'array', queryMode: 'extended' }),
      (client, text) => client.query({ name: text, text }),
      (client, text) => client.query(text.startsWith('insert') ? text : { name: text }),
      (client, text) => promisify(client.query)(text),
      (client, text) => promisify(client.query)({ text }, []),
      (client, text) => promisify((callback) => client.query({ text, callback }))(),
      (client, text) => once(client.query(new pg.Query({ name: `query ${text}`, text })), 'end'),
    ])
  })

  it('reports a refusal in the way in which the result is expected', async () => {
    const { run } = await openItems(await openPgPool())
    await run(async (client) => {
      await expect(promisify(client.query)('discard all')).rejects.toMatchObject(REFUSED)
      await expect(once(client.query(new pg.Query('discard all')), 'end')).rejects.toMatchObject(REFUSED)
      await expect(client.end()).rejects.toMatchObject(REFUSED)
    })
  })

  it('reads backslashes as the session does, and function bodies as one statement', async () => {
    const { run, committed } = await openItems(await openPgPool())
    const failing = run(async (client) => {
      await sendAll(client, insert(1), 'set local standard_conforming_strings = off')
      const [{ rows }] = await client.query(`select '\\'; end;' as text; commit; select '\\''`)
      expect(rows).toEqual([{ text: `'; end;` }])
      await client.query(
        'create function one() returns int begin atomic select case when true then 1 end; end; end',
      )
      expect((await client.query('select one()')).rows).toEqual([{ one: 1 }])
      throw DECLINED
    })
    await expect(failing).rejects.toBe(DECLINED)
    expect(await committed()).toEqual(NOTHING)
  })

  it('makes only the inner transaction read-only, at the level of a serializable pool', async () => {
    const pool = await openPgPool({ options: '-c default_transaction_isolation=serializable' })
    const { run, committed } = await openItems(pool)
    await run(async (client) => {
      await client.query('begin isolation level serializable, read only')
      await expect(client.query(insert(1))).rejects.toMatchObject({ code: '25006' })
      await sendAll(client, 'rollback', 'begin', 'set transaction read only', 'commit', insert(2))
    })
    expect(await committed()).toEqual({ ids: [2], transactions: 1 })
  })
})

describe('a lent connection of mysql2', () => {
  const open = () => openMysqlPool({ multipleStatements: true })
  itNestsInnerTransactions(open, [
    'create table other (id int)',
    '/*!40000 ALTER TABLE item DISABLE KEYS */',
    'select 1; truncate item',
    'lock tables item write',
    'set @a = 1, @@session.autocommit = 1',
    "xa end 'x'",
    'commit release',
    'start transaction read only',
    'begin not atomic do 1; commit; end',
  ])
  itTranslatesWholeTexts(open, 'TX_CONFLICT', [
    `'\\'; commit;'`,
    `"'; commit;"`,
    `# ' \n '; commit;'`,
    `concat(1--1, '\n; commit;')`,
  ])

  it('translates every way of sending a statement', async () => {
    const METHODS = { begin: 'beginTransaction', commit: 'commit', rollback: 'rollback' }
    const byMethod = (call) => (client, text) =>
      METHODS[text] ? call(client, METHODS[text]) : client.query(text)
    // MySQL cannot prepare BEGIN and ROLLBACK.
    const preparing = (send) => (client, text) =>
      /^(commit|insert)/.test(text) ? send(client, text) : client.query(text)
    await checkWaysOfSending(await open(), [
      (client, sql) => client.query({ sql, rowsAsArray: true }, []),
      (client, sql) => client.execute(sql),
      preparing(async (client, sql) => (await client.prepare(sql)).execute([])),
      byMethod((client, method) => client[method]()),
      byMethod(({ connection }, method) => promisify(connection[method])()),
      ({ connection }, sql) => promisify(connection.query)(sql, []),
      ({ connection }, sql) => promisify(connection.execute)({ sql }),
      preparing(async ({ connection }, sql) =>
        promisify((await promisify(connection.prepare)(sql)).execute)([]),
      ),
      ({ connection }, sql) => once(connection.query(sql), 'end'),
      ({ connection }, sql) => connection.promise().query(sql),
    ])
  })

  it('refuses the methods that would end the transaction, and streams rows', async () => {
    const { run, committed } = await openItems(await open())
    const kept = await run(async (client) => {
      await client.query(insert(1))
      for (const method of ['changeUser', 'reset', 'end']) {
        await expect(client[method]({})).rejects.toMatchObject(REFUSED)
        await expect(promisify(client.connection[method])()).rejects.toMatchObject(REFUSED)
      }
      await expect(once(client.connection.query('drop table item'), 'end')).rejects.toMatchObject(REFUSED)
      void client.query(insert(2))
      const stream = client.connection.query('select id from item where id > ?', [0]).stream()
      expect(await stream.toArray()).toEqual([{ id: 1 }, { id: 2 }])
      await client.query('do 0')
      expect(await client.connection.execute('select 3 as id').stream().toArray()).toEqual([{ id: 3 }])
      return { client }
    })
    await expect(promisify(kept.client.connection.query)(insert(3))).rejects.toMatchObject({
      code: 'TX_OVER',
    })
    await expect(run(async (client) => client.destroy())).rejects.toMatchObject({ code: 'TX_ABORTED' })
    expect(await committed()).toEqual({ ids: [1, 2], transactions: 1 })
  })

  it('reads backslashes as the session does', async () => {
    const pool = await openMysqlPool({ multipleStatements: true }, [`set sql_mode = 'NO_BACKSLASH_ESCAPES'`])
    const { run, committed } = await openItems(pool)
    await run((client) => client.query(`begin; ${insert(1)}; select '\\'; commit; select '; rollback;'`))
    expect(await committed()).toEqual({ ids: [1], transactions: 1 })
  })
})

describe('a lent Kysely', () => {
  async function open() {
    const { Kysely, PostgresDialect } = await thirdPartyPackage('kysely')
    const pool = await openPgPool({ max: 2 })
    const db = new Kysely({ dialect: new PostgresDialect({ pool }) })
    const topic = { name: 'created', publish: async () => {} }
    return { ...(await openItems(pool, { handle: db, service: 'shop', topics: [topic] })), db, topic }
  }
  const add = (db, id) => db.insertInto('item').values({ id }).execute()

  it('serialises its transactions, which commit only with the outer one', async () => {
    const { run, committed } = await open()
    const work = async (db) => {
      const ends = await Promise.allSettled([
        db.transaction().execute((inner) => add(inner, 1)),
        db.transaction().execute((inner) => add(inner, 2).then(() => add(inner, 1))),
        add(db, 3),
        db
          .transaction()
          .setIsolationLevel('read committed')
          .execute((inner) => add(inner, 4)),
        db
          .transaction()
          .setIsolationLevel('serializable')
          .execute((inner) => add(inner, 5)),
      ])
      expect(ends.map((end) => end.reason?.code)).toEqual([
        undefined,
        '23505',
        undefined,
        undefined,
        REFUSED.code,
      ])
      const controlled = await db.startTransaction().execute()
      await add(controlled, 6)
      await controlled.commit().execute()
    }
    await expect(run((db) => work(db).then(() => Promise.reject(DECLINED)))).rejects.toBe(DECLINED)
    expect(await committed()).toEqual(NOTHING)
    await run(work)
    expect(await committed()).toEqual({ ids: [1, 3, 4, 6], transactions: 1 })
  })

  it('does not wait for the inner transaction from which it is used', async () => {
    const { transactions, db, topic, committed } = await open()
    await transactions.run(async (tx) => {
      const lent = await tx.use(db)
      await lent.transaction().execute(() => add(lent, 1).then(() => tx.publish(topic, {})))
    })
    expect((await committed()).ids).toEqual([1])
  })

  it('returns the connection to the pool when an inner transaction is left open', async () => {
    const { run, committed } = await open()
    for (const id of [1, 2, 3]) {
      const failing = run(async (db) => add(await db.startTransaction().execute(), id))
      await expect(failing).rejects.toMatchObject({ code: 'TX_ABORTED' })
    }
    expect(await committed()).toEqual(NOTHING)
  })
})
