// The MySQL cases use sharedMariaDb, so the deep run repeats this file on MySQL.
import { Kysely } from 'kysely'
import { describe, expect, it, onTestFinished } from 'vitest'
import { dialect as dalDialect } from '../../../src/dal/index.ts'
import { connect as connectLocks } from '../../../src/lock/index.ts'
import { runStep } from '../../../src/platform/step/index.ts'
import {
  connect,
  openInbox,
  openOutbox,
  openSqlite,
  outsideTransaction,
} from '../../../src/transaction/index.ts'
import { openWorkflows } from '../../../src/workflow/index.ts'
import { closing, expectFailure, openDatabase, openShop, recordingTopic } from './databases.ts'

const REFUSED = /TX_BYPASSED/
const DECLINED = new Error('declined')

function latch() {
  let open!: (value?: unknown) => void
  const opened = new Promise((resolve) => (open = resolve))
  return { open, opened }
}

/** A shop with an inbox. `handle` runs a function as the handler of a new message. `root` is no transaction. */
async function open(name: string, dialect: string) {
  const shop = await openShop(name, dialect)
  const inbox = await closing(openInbox(shop.client))
  let messages = 0
  const handle = (work) => inbox.idempotent('shop', (_, tx) => work(tx))(1, { messageId: `m${++messages}` })
  return { ...shop, inbox, handle, root: name === 'sequelize' ? undefined : shop.client }
}

describe.each([
  ...['driver', 'prisma', 'drizzle', 'typeorm', 'kysely', 'knex', 'sequelize'].flatMap((name) => [
    [name, 'postgres'],
    [name, 'mysql'],
  ]),
  ['drizzlePostgresJs', 'postgres'],
  ['drizzlePostgresJs4', 'postgres'],
])('a handler of the inbox: %s on %s', (name, dialect) => {
  it('cannot write through the client or a second transaction, but can read, and write deliberately', async () => {
    const { handle, root, insert, raw, transaction, nested, ids } = await open(name, dialect)
    const failing = handle(async (tx) => {
      await insert(tx, 1)
      await expectFailure(insert(root, 2), REFUSED)
      await expectFailure(raw(root, '/* api */\n-- note\n INSERT into item values (3)'), REFUSED)
      await expectFailure(raw(root, 'create table other (id int)'), REFUSED)
      await expectFailure(
        transaction((second) => insert(second, 4)),
        REFUSED,
      )
      if (nested && name !== 'kysely')
        await expectFailure(
          transaction((second) => nested(second, (inner) => insert(inner, 5))),
          REFUSED,
        )

      await raw(root, `select 'insert' as word`)
      await transaction(async (second) => {
        await raw(second, 'select 1')
        await insert(tx, 6)
        await outsideTransaction(() => insert(second, 7))
      })
      await outsideTransaction(() => insert(root, 8))
      await outsideTransaction(() => transaction((second) => insert(second, 9)))
      throw DECLINED
    })
    await expect(failing).rejects.toBe(DECLINED)
    expect(await ids()).toEqual([7, 8, 9])
  })

  it("restricts neither other code, nor fenbu's statements, nor its own work after its end", async () => {
    const { client, inbox, handle, root, insert, raw, transaction, ids } = await open(name, dialect)
    const topic = recordingTopic()
    const [hasRead, mayEnd, hasEnded] = [latch(), latch(), latch()]
    let later: unknown
    const handled = handle(async (tx) => {
      // Opening creates tables, and the relay deletes the event.
      const outbox = await closing(openOutbox(client, { service: 'shop', topics: [topic] }))
      await outsideTransaction(() => transaction((second) => outbox.publish(second, topic, 1)))
      await outbox.flush()
      await inbox.idempotent('inner', (id, inner) => insert(inner, id))(1, { messageId: 'm' })

      later = hasEnded.opened.then(() => insert(root, 2))
      await raw(root, 'select 1')
      hasRead.open()
      await mayEnd.opened
      await insert(tx, 3)
    })

    // These reuse the connection of the handler's read.
    await Promise.race([hasRead.opened, handled])
    await insert(root, 4)
    await transaction((own) => insert(own, 5))
    mayEnd.open()
    await handled
    hasEnded.open()
    await later
    expect([await ids(), topic.events()]).toEqual([[1, 2, 3, 4, 5], [1]])
  })
})

it.each(['prisma', 'drizzle', 'kysely', 'knex', 'sequelize'])(
  'on SQLite, a write through %s is refused instead of waiting for the handler',
  async (name) => {
    const { handle, root, insert, ids } = await open(name, 'sqlite')
    await handle(async (tx) => {
      await expectFailure(insert(root, 1), REFUSED)
      await insert(tx, 2)
    })
    expect(await ids()).toEqual([2])
  },
)

it.each(['driver', 'typeorm'])('on SQLite, a write through %s joins the only connection', async (name) => {
  const { handle, root, insert, ids } = await open(name, 'sqlite')
  await handle(() => insert(root, 1))
  await expect(handle(() => insert(root, 2).then(() => Promise.reject(DECLINED)))).rejects.toBe(DECLINED)
  expect(await ids()).toEqual([1])
})

it('a write is a statement that begins with a keyword of DML or DDL', async () => {
  const { handle, client: pool } = await open('driver', 'postgres')
  const writes = [
    'Update item set item_id = 1',
    '\t/* a /* nested */ comment */delete from item',
    'merge into item using item as other on false when not matched then do nothing',
    'truncate item',
    'alter table item add column name text',
    'drop table item',
    'begin; insert into item values (1); commit',
  ]
  await handle(async () => {
    for (const text of writes)
      await expect(pool.query({ text })).rejects.toMatchObject({ code: 'TX_BYPASSED' })
    for (const text of ['-- delete\nselect 1', `select '; drop table item'`, 'select * from item for update'])
      await expect(pool.query(text)).resolves.toMatchObject({ command: 'SELECT' })
  })
})

it.each(['postgres', 'mysql'])(
  'a callback gets the refusal, and no other caller does, on %s',
  async (dialect) => {
    const { handle, client, ids } = await open('driver', dialect)
    const pool = client.pool ?? client
    const take = (callback) => (pool.getConnection ?? pool.connect).call(pool, callback)
    const insertOn = (sender, id) =>
      new Promise((resolve) =>
        sender.query(`insert into item values (${id})`, (error) => resolve(error?.code)),
      )

    const [isFull, isWaiting] = [latch(), latch()]
    // This caller is called back from the handler's release.
    const other = isFull.opened.then(
      () =>
        new Promise((resolve) => {
          take((_, connection) => {
            resolve(
              Promise.all([insertOn(connection, 1), insertOn(pool, 2)]).finally(() => connection.release()),
            )
          })
          isWaiting.open()
        }),
    )
    await handle(async () => {
      const taken = await Promise.all(
        Array.from(
          { length: 9 },
          () => new Promise((resolve) => take((_, connection) => resolve(connection))),
        ),
      )
      expect([await insertOn(pool, 3), await insertOn(taken[0], 4)]).toEqual(['TX_BYPASSED', 'TX_BYPASSED'])
      isFull.open()
      await isWaiting.opened
      for (const connection of taken) connection.release()
      await other
    })
    expect(await ids()).toEqual([1, 2])
  },
)

it('a pool whose query passes statements to the ambient transaction keeps working', async () => {
  const { client: pool, ids } = await openShop('driver', 'postgres')
  let ambient: unknown
  const { query } = pool
  pool.query = (...values) => (ambient ? ambient.query(...values) : query.apply(pool, values))
  const handle = (await closing(openInbox(pool))).idempotent('shop', async (id, tx) => {
    ambient = tx
    await pool.query('insert into item values ($1)', [id])
    ambient = undefined
  })
  await handle(1, { messageId: 'm' })
  expect(await ids()).toEqual([1])
})

it('mysql2 refuses execute, prepare and REPLACE too', async () => {
  const { handle, client: pool } = await open('driver', 'mysql')
  await handle(async () => {
    const text = '# note\nreplace into item values (?)'
    const connection = await pool.getConnection()
    onTestFinished(() => connection.release())
    await expectFailure(pool.execute(text, [1]), REFUSED)
    await expectFailure(connection.execute({ sql: text }, [1]), REFUSED)
    await expectFailure(connection.prepare(text), REFUSED)
  })
})

it('Prisma refuses each kind of write, also in a batch and through the client without extensions', async () => {
  const { handle, client, ids } = await open('prisma', 'postgres')
  const data = { itemId: 1 }
  await handle(async () => {
    for (const write of [
      client.$parent.item.create({ data }),
      client.item.createManyAndReturn({ data }),
      client.item.upsert({ where: data, create: data, update: {} }),
      client.item.updateMany({ data }),
      client.item.deleteMany(),
      client.$executeRaw`insert into item values (${1})`,
      client.$queryRaw`insert into item values (${1}) returning item_id`,
    ])
      await expectFailure(write, REFUSED)
    await expectFailure(client.$transaction([client.item.count(), client.item.create({ data })]), REFUSED)
    await expectFailure(
      client.$transaction((second) => second.$executeRaw`delete from item`),
      REFUSED,
    )

    expect(await client.$transaction([client.item.count(), client.item.findMany()])).toEqual([0, []])
    await outsideTransaction(() => client.item.create({ data: { itemId: 2 } }))
  })
  expect(await ids()).toEqual([2])
})

it('Kysely refuses a write through a derived instance, and Knex one through its schema builder', async () => {
  const [kysely, knex] = [await open('kysely', 'postgres'), await open('knex', 'postgres')]
  const inSchema = kysely.client.withSchema('public')
  await kysely.handle(async () => {
    await expectFailure(kysely.insert(inSchema, 1), REFUSED)
    await expectFailure(
      inSchema.connection().execute((bound) => kysely.insert(bound, 1)),
      REFUSED,
    )
  })
  await knex.handle(async (tx) => {
    await expectFailure(Promise.resolve(knex.client.schema.dropTable('item')), REFUSED)
    await knex.client('item').transacting(tx).insert({ itemId: 1 })
  })
  expect([await kysely.ids(), await knex.ids()]).toEqual([[], [1]])
})

it.each(['guarded', 'guard', 'once'])(
  'inbox.%s refuses too, also after close has restored the pool',
  async (method) => {
    const { inbox, client, insert, transaction, ids } = await open('driver', 'postgres')
    await inbox.close()
    const work = async (tx) => {
      await expectFailure(insert(client, 1), REFUSED)
      await insert(tx, 2)
    }
    const calls = {
      guarded: inbox.guarded(work),
      guard: () => transaction((tx) => inbox.guard(tx, () => work(tx))),
      once: () => transaction((tx) => inbox.once(tx, { consumer: 'shop', messageId: 'm' }, () => work(tx))),
    }
    await runStep({ gid: 'g', number: 1, operation: 'action' }, calls[method])
    expect([await ids(), Object.hasOwn(client, 'connect'), Object.hasOwn(client, 'query')]).toEqual([
      [2],
      false,
      false,
    ])
  },
)

it('flow.transaction cannot write through the pool, whereas a step that a handler has started can', async () => {
  const { client, handle, insert, transaction, ids } = await open('driver', 'postgres')
  const order = (await closing(openWorkflows(client))).define('order', async (flow) => {
    await flow.step('step', () => insert(client, 1).then(() => {}))
    await flow.transaction('transaction', async (tx) => {
      await expectFailure(insert(client, 2), REFUSED)
      await insert(tx, 3)
    })
    await insert(client, 4)
    hasRun.open()
  })
  const hasRun = latch()
  await handle(async () => {
    await outsideTransaction(() => transaction((tx) => order.start('a', undefined, { tx })))
    await hasRun.opened
  })
  await order.result('a')
  expect(await ids()).toEqual([1, 3, 4])
})

it('Knex refuses a write through the result of withUserParams', async () => {
  const { client, handle, ids } = await open('knex', 'postgres')
  const insert = (db) => db('item').insert({ item_id: 1 })
  await handle(async () => {
    const derived = client.withUserParams({ user: 1 })
    await expectFailure(insert(derived), REFUSED)
    await expectFailure(derived.transaction(insert), REFUSED)
  })
  expect(await ids()).toEqual([])
})

it('a handler can start a workflow in outsideTransaction, and only there', async () => {
  const { client, handle } = await open('driver', 'postgres')
  const job = (await closing(openWorkflows(client))).define('job', () => 'done')
  const failing = handle(async () => {
    await expectFailure(job.start(1), /WORKFLOW_IN_TRANSACTION/)
    await outsideTransaction(() => job.start(2))
    throw DECLINED
  })
  await expect(failing).rejects.toBe(DECLINED)
  expect([await job.status(1), await job.result(2)]).toEqual([undefined, 'done'])
})

describe('run', () => {
  it.each(['driver', 'prisma', 'dal'])(
    "on %s cannot use a handler's database, unless it has a key or is independent",
    async (name) => {
      const [shop, other] = [
        await openShop(name === 'dal' ? 'kysely' : name, 'postgres'),
        await openShop('driver', 'postgres'),
      ]
      const client = name === 'dal' ? new Kysely({ dialect: dalDialect(shop.url) }) : shop.client
      if (name === 'dal') onTestFinished(() => client.destroy())
      const inbox = await closing(openInbox(client))
      const databases = { client, other: other.client }
      const transactions = await closing(connect({ log: other.url, databases, keys: { database: client } }))
      const insertIn =
        name === 'dal' ? (db, id) => db.insertInto('item').values({ item_id: id }).execute() : shop.insert
      const insert = (id) => async (tx) => void (await insertIn(await tx.use(client), id))

      const handler = inbox.idempotent('shop', async () => {
        await expectFailure(transactions.run(insert(1)), /TX_NESTED/)
        await transactions.run({ key: 'k' }, insert(2))
        await transactions.run({ independent: true }, insert(3))
        await outsideTransaction(() => transactions.run(insert(4)))
        await transactions.run(async (tx) => other.insert(await tx.use(other.client), 5))
      })
      await handler(1, { messageId: 'm' })
      expect([await shop.ids(), await other.ids()]).toEqual([[2, 3, 4], [5]])
    },
  )

  it.each(['postgres', 'mysql'])(
    'works in a handler, with its log on the same pool of %s',
    async (dialect) => {
      const [{ client, handle, insert, ids }, other] = [
        await open('driver', dialect),
        await openShop('driver', dialect),
      ]
      await handle(async () => {
        const transactions = await closing(
          connect({ log: client, databases: { client, other: other.client } }),
        )
        await transactions.run({ independent: true }, async (tx) => {
          await insert(await tx.use(client), 1)
          await insert(await tx.use(other.client), 1)
          await expectFailure(insert(other.client, 2), REFUSED)
        })
        // The handler has no transaction there.
        await insert(other.client, 3)
      })
      expect([await ids(), await other.ids()]).toEqual([[1], [1, 3]])
    },
  )

  it("keeps the rule of a handler around it, and leaves steps and fenbu's locks alone", async () => {
    const [{ client, handle, insert, ids }, other] = [
      await open('driver', 'postgres'),
      await openShop('driver', 'postgres'),
    ]
    const transactions = await closing(connect({ log: other.url, databases: { other: other.client } }))
    const locks = connectLocks(other.url)
    onTestFinished(() => locks.close())
    const step = transactions.step('add', {
      action: async (id) => void (await insert(other.client, id)),
      cancel() {},
    })
    await handle(() =>
      transactions.run(async (tx) => {
        await expectFailure(insert(client, 1), REFUSED)
        await tx.call(step, 2)
        await (await locks.lock('sku')).close()
      }),
    )
    expect([await ids(), await other.ids()]).toEqual([[], [2]])
  })

  it('starts a transaction of its own in outsideTransaction', async () => {
    const { client, url, insert, ids } = await openShop('driver', 'postgres')
    const transactions = await closing(connect({ log: url, databases: { client } }))
    const failing = transactions.run(async () => {
      await outsideTransaction(() => transactions.run(async (inner) => insert(await inner.use(client), 1)))
      throw DECLINED
    })
    await expect(failing).rejects.toBe(DECLINED)
    await transactions.close()
    expect([await ids(), Object.hasOwn(client, 'connect')]).toEqual([[1], false])
    await expect(outsideTransaction('insert')).rejects.toMatchObject({ code: 'OPTION_INVALID' })
  })

  it('refuses a write through an SQLite file that also holds its keys', async () => {
    const { url } = await openDatabase('sqlite')
    const file = await closing(openSqlite(url))
    await file.query('create table item (id int primary key)')
    const transactions = await closing(
      connect({ log: `${url}-log`, databases: { file }, keys: { database: file } }),
    )
    await transactions.run(async (tx) => {
      await expectFailure(file.query('insert into item values (1)'), REFUSED)
      await transactions.run({ independent: true, key: 'k' }, async (inner) => {
        await (await inner.use(file)).query('insert into item values (2)')
      })
      await (await tx.use(file)).query('insert into item values (3)')
    })
    expect((await file.query('select id from item')).rows).toEqual([{ id: 2 }, { id: 3 }])
  })

  it('refuses a write through a database of fenbu/dal', async () => {
    const { url, query } = await openDatabase('postgres')
    await query('create table item (id int primary key)')
    const db = new Kysely({ dialect: dalDialect(url) })
    onTestFinished(() => db.destroy())
    const transactions = await closing(connect({ log: url, databases: { db } }))
    const insert = (on, id) => on.insertInto('item').values({ id }).execute()
    await transactions.run(async (tx) => {
      await insert(await tx.use(db), 1)
      await expectFailure(insert(db, 2), REFUSED)
      await expectFailure(
        db.transaction().execute((second) => insert(second, 3)),
        REFUSED,
      )
      expect(await db.selectFrom('item').selectAll().execute()).toEqual([])
    })
    expect(await query('select id from item')).toEqual([{ id: 1 }])
  })
})
