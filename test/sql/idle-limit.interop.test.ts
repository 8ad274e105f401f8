// The MySQL cases use sharedMariaDb, so the deep run repeats this file on MySQL.

import { setTimeout } from 'node:timers/promises'
import { Kysely, sql } from 'kysely'
import mysql from 'mysql2/promise'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { dialect as dalDialect, sharded } from '../../src/dal/index.ts'
import { nodeUnrefTimers } from '../../src/platform/host/index.ts'
import { runStep } from '../../src/platform/step/index.ts'
import { creationLock, warningOfWait } from '../../src/sql/index.ts'
import { LocalDatabase } from '../../src/sql/internal.ts'
import { SchemaDatabase } from '../../src/tools/cli/clients/schema-database.ts'
import { connect, openInbox, openOutbox } from '../../src/transaction/index.ts'
import { openWorkflows } from '../../src/workflow/index.ts'
import { startRealPgBouncer } from '../interop/real-pgbouncer.ts'
import { emittedWarnings } from '../mq/emitted-warnings.ts'
import { insertEvent, insertEvents } from '../outbox/event-rows.ts'
import { virtualWorld } from '../outbox/virtual-outbox.ts'
import { openDeliveries } from '../transaction/changed-schemas.ts'
import { openPgPool } from '../transaction/pools.ts'
import { latch } from '../workflow/setup.ts'
import {
  closing,
  expectFailure,
  leaseOptions,
  openDatabase,
  openShop,
  recordingTopic,
} from './clients/databases.ts'
import { openBehindProxy } from './clients/fault-contract.ts'
import { DEFAULT_MS, itLimitsIdleTransactions, itSurvivesItsLimit, LIMIT } from './idle-contract.ts'

const limitIn = async (client) => Number((await client.query(LIMIT.postgres)).rows[0].ms)

async function openPool(max = 4) {
  const { url } = await openDatabase('postgres')
  return { url, pool: await openPgPool({ connectionString: url, max }) }
}

describe.each([
  ['driver', 'postgres'],
  ['prisma', 'postgres'],
  ['drizzlePostgresJs', 'postgres'],
  ...['driver', 'kysely', 'prisma', 'knex', 'sequelize'].map((name) => [name, 'mysql']),
])('%s on %s', itLimitsIdleTransactions)

describe.each([
  ['driver', 'postgres'],
  ['kysely', 'postgres'],
])('%s on %s', itSurvivesItsLimit)

describe("the limit of a user's function", () => {
  it('is twice handlerTimeoutMs, costs pg no round trip, and ends with its transaction behind PgBouncer', async () => {
    const bouncer = await startRealPgBouncer((await openDatabase('postgres')).url, ['default_pool_size = 1'])
    onTestFinished(() => bouncer.stop())
    const pool = await openPgPool({ connectionString: bouncer.url, max: 1 })
    const inbox = await openInbox(pool)
    // This stops the sweep, whose statements would be counted.
    await inbox.close()
    const limits = []
    const handle = inbox.idempotent('billing', async (_, tx) => limits.push(await limitIn(tx)))
    const deliver = await openDeliveries()
    await deliver(handle, undefined, 'untimed', {})

    const client = await pool.connect()
    const sent = vi.spyOn(client, 'query')
    client.release()
    await deliver(handle, undefined, 'timed', {}, { handlerTimeoutMs: 45_000 })
    expect(sent).toHaveBeenCalledTimes(3)
    expect([...limits, await limitIn(pool)]).toEqual([120_000, 90_000, 0])
  })

  it.each([
    ['driver', 'postgres'],
    ['kysely', 'mysql'],
  ])('spares a transaction that outlives its message handler, with %s on %s', async (name, dialect) => {
    const { client, query, insert } = await openShop(name, dialect)
    const inbox = await closing(openInbox(client))
    const begun = latch()
    const job = inbox.idempotent('billing', async (_, tx) => {
      begun.resolve()
      // The server's limit of 3 s runs on the real clock.
      await setTimeout(3_300)
      await insert(tx, 1)
    })

    let ended: Promise<unknown> | undefined
    const handOff = (...given) => {
      ended = job(...given)
      return begun
    }
    await (await openDeliveries())(handOff, undefined, 'm', {}, { handlerTimeoutMs: 1_500 })
    await ended
    expect(await query('select * from item')).toHaveLength(1)
  })

  it('is leaseMs before the commit of flow.transaction, also on Kysely', async () => {
    const { client, query, insert, url } = await openShop('kysely', 'postgres')
    await query(`create table seen (ms text);
      create function note() returns trigger language plpgsql as $$ begin insert into seen ${LIMIT.postgres}; return null; end $$;
      create constraint trigger note after insert on item initially deferred for each row execute function note()`)
    const workflows = await closing(
      openWorkflows(client, { leaseMs: 20_000, ...(await leaseOptions('kysely', url)) }),
    )
    const order = workflows.define('order', (flow) =>
      flow.transaction('book', async (tx) => void (await insert(tx, 1))),
    )
    await order.start('a')
    await order.result('a')
    expect(await query('select ms from seen')).toEqual([{ ms: '20000' }])
  })

  it('includes the grace of a confirm, and follows the deadline of a call unless that can grow', async () => {
    const guarded = (await closing(openInbox((await openPool()).pool))).guarded(limitIn)
    const { signal } = new AbortController()
    const limitOf = (gid, operation, attempt) =>
      runStep({ gid, number: 1, operation, attempt: { signal, ...attempt } }, () => guarded())

    expect(await limitOf('a', 'action', { timeoutMs: 20_000 })).toBe(40_000)
    expect(await limitOf('a', 'confirm', { timeoutMs: 20_000 })).toBe(100_000)
    expect(await limitOf('b', 'action', { remainingMs: () => 9_000.2 })).toBe(18_001)
    expect(await limitOf('c', 'action', { remainingMs: () => 9_000, idempotencyKey: 'k' })).toBe(120_000)
    expect(await limitOf('c', 'confirm', {})).toBe(120_000)
    expect(await limitOf('e', 'action', { remainingMs: () => 90_000, idempotencyKey: 'k' })).toBe(180_000)
    expect(await limitOf('d', 'action', { timeoutMs: 2 ** 31 - 1 })).toBe(2 ** 31 - 1)
  })

  it('is twice the timeoutMs of flow.transaction, which can still choose its isolation level', async () => {
    const workflows = await closing(openWorkflows((await openPool()).pool))
    const work = (tx) => tx.query('set transaction isolation level serializable').then(() => limitIn(tx))
    const order = workflows.define('order', (flow) => flow.transaction('book', work, { timeoutMs: 25_000 }))
    await order.start('a')
    expect(await order.result('a')).toBe(50_000)
  })
})

describe("fenbu's own statements", () => {
  it.each([
    ['kysely', 'postgres'],
    ['drizzlePostgresJs', 'postgres'],
    ['driver', 'mysql'],
    ['prisma', 'mysql'],
  ])('commit the lease of a relay without another message, with %s on %s', async (name, dialect) => {
    const { client, proxy, query } = await openBehindProxy(name, dialect)
    const topic = recordingTopic()
    const outbox = await closing(openOutbox(client, { service: 'shop', topics: [topic] }))
    const stalled = proxy.arm('stall-request', 0, 'set leases')
    onTestFinished(() => void proxy.resume())
    await query(insertEvent(topic.name))
    const flushed = outbox.flush()

    await stalled
    // The statement may still be running, and another connection may delete the event. The wait ends before an idle limit would.
    const count = async (lock = '') => (await query(`select message_id from fenbu_event ${lock}`)).length
    const lockedRows = async () => (await count()) - (await count('for update skip locked'))
    await expect.poll(lockedRows, { timeout: 15_000 }).toBe(0)
    proxy.resume()
    await flushed
    expect(topic.events()).toEqual([1])
  })

  it('have a limit on MySQL without autocommit', async () => {
    const pool = mysql.createPool({ uri: (await openDatabase('mysql')).url, connectionLimit: 1 })
    onTestFinished(() => pool.end())
    await pool.query('set autocommit = 0')
    const session = await (await LocalDatabase.open('test', pool, {})).open()

    expect(await session.query(LIMIT.mysql)).toEqual([{ ms: '30000' }])
    await expect(session.query('select missing')).rejects.toThrow('missing')
    expect((await pool.query(LIMIT.mysql))[0]).toEqual([{ ms: String(DEFAULT_MS.mysql) }])
  })

  it('stay at read committed on Kysely if the default level is stricter', async () => {
    const { client, raw } = await openShop('kysely', 'postgres')
    await raw(client, `set default_transaction_isolation = 'serializable'`)
    const session = await (await LocalDatabase.open('test', client, {})).open()
    const rows = await session.query(`select current_setting('transaction_isolation') as level`)
    expect(rows).toEqual([{ level: 'read committed' }])
  })
})

describe.each(['postgres', 'mysql'])('the DAL on %s', (dialect) => {
  it("limits the transaction of a write to several shards, but not the application's", async () => {
    const { url, query } = await openDatabase(dialect)
    const tables = { item: { key: 'id', tablesPerSource: 2 } }
    const db = new Kysely({ dialect: sharded({ sources: { main: url }, tables, poolSize: 1 }) })
    onTestFinished(() => db.destroy())
    await db.schema.createTable('item').addColumn('id', 'integer').addColumn('idle', 'text').execute()
    for (const table of ['item_0', 'item_1']) {
      await query(
        dialect === 'mysql'
          ? `create trigger ${table} before insert on ${table} for each row set new.idle = @@wait_timeout`
          : `alter table ${table} alter idle set default current_setting('idle_in_transaction_session_timeout')`,
      )
    }
    const limitsOf = async (client, ids) => {
      await client
        .insertInto('item')
        .values(ids.map((id) => ({ id })))
        .execute()
      return client.selectFrom('item').select('idle').distinct().where('id', 'in', ids).execute()
    }

    const [limited, unlimited] = dialect === 'mysql' ? ['30', '28800'] : ['30s', '0']
    expect(await limitsOf(db, [1, 2, 3, 4])).toEqual([{ idle: limited }])
    expect(await db.transaction().execute((tx) => limitsOf(tx, [5, 6, 7, 8]))).toEqual([{ idle: unlimited }])
  })
})

it("Kysely gets a limit with the DAL's dialect, and survives it", async () => {
  const { url, query } = await openDatabase('postgres')
  const db = new Kysely({ dialect: dalDialect(url) })
  onTestFinished(() => db.destroy())
  const database = await LocalDatabase.open('test', db, {})
  const open = `select from pg_stat_activity where datname = current_database() and state = 'idle in transaction'`
  const untilEnded = () => {
    // The process must freeze, because a running one keeps its transaction alive.
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 500)
    return expect.poll(() => query(open)).toEqual([])
  }

  const { signal } = new AbortController()
  // The statement that keeps a transaction alive may meet the closed connection before the commit does.
  const ended = /DAL_CONNECTION_LOST|DAL_TRANSACTION_ABORTED/
  await expectFailure(database.transaction(untilEnded, { signal, rollbackMs: 50 }), ended)
  expect((await sql.raw(LIMIT.postgres).execute(db)).rows).toEqual([{ ms: '0' }])
})

it('the DAL limits the transaction that it begins for a lock timeout behind PgBouncer', async () => {
  const bouncer = await startRealPgBouncer((await openDatabase('postgres')).url)
  onTestFinished(() => bouncer.stop())
  const db = new Kysely({ dialect: dalDialect(bouncer.url, { lockTimeoutMs: 5_000 }) })
  onTestFinished(() => db.destroy())
  expect((await sql.raw(LIMIT.postgres).execute(db)).rows).toEqual([{ ms: '30000' }])
})

describe('beside an open transaction of another process', () => {
  async function begin(pool) {
    const tx = await pool.connect()
    onTestFinished(() => tx.release(true))
    await tx.query('begin')
    return tx
  }

  /** Expects the warning, without its delay, and then lets the work finish. */
  async function expectWait(holder, work, text) {
    const warnings = emittedWarnings()
    const { after } = nodeUnrefTimers
    const timers = vi.spyOn(nodeUnrefTimers, 'after')
    timers.mockImplementation((ms, callback) => after(ms === 2_000 ? 50 : ms, callback))
    onTestFinished(() => timers.mockRestore())

    const done = work()
    await expect
      .poll(() => warnings)
      .toContainEqual({ type: 'FenbuLockWait', problem: expect.stringMatching(text) })
    await holder.query('rollback')
    await done
  }

  it("a duplicate says what it waits for, and the application's transaction has no limit", async () => {
    const { pool } = await openPool()
    const inbox = await closing(openInbox(pool))
    const tx = await begin(pool)
    await inbox.once(tx, { consumer: 'billing', messageId: 'm1' }, async () => {})
    expect(await limitIn(tx)).toBe(0)

    const duplicate = () => inbox.idempotent('billing', async () => {})(1, { messageId: 'm1' })
    await expectWait(tx, duplicate, /message m1 of the inbox consumer billing .* another open transaction/)
  })

  it('the relay on Kysely publishes an event behind many locked ones', async () => {
    const { client, query, url } = await openShop('kysely', 'postgres')
    const topic = recordingTopic()
    await (await openOutbox(client, { service: 'shop', topics: [topic] })).close()
    await query(
      insertEvents(
        topic.name,
        'select n, n, n from generate_series(1, 5000) as n',
        'message_id, event, due_ms',
      ),
    )
    const tx = await begin(await openPgPool({ connectionString: url }))
    await tx.query('select from fenbu_event where due_ms < 5000 for update')

    await (await closing(openOutbox(client, { service: 'shop', topics: [topic] }))).flush()
    expect(topic.events()).toEqual([5000])
  })

  it('the statements of a transaction warn once, and only if none is answered', async () => {
    const warnings = emittedWarnings()
    const { world, advance } = virtualWorld()
    const timers = vi.spyOn(nodeUnrefTimers, 'after').mockImplementation(world.timers.after)
    onTestFinished(() => timers.mockRestore())
    const tx = {}
    for (const ms of [1_500, 3_000, 9_000, 9_001]) {
      void warningOfWait(new Promise((answer) => world.timers.after(ms, answer)), 'an insert', 'a lock', tx)
    }

    await advance(4_900)
    expect(warnings).toEqual([])
    await advance(20_000)
    expect(warnings).toHaveLength(1)
  })

  it('a start whose tables exist takes no lock', async () => {
    const { url, pool } = await openPool()
    const start = async () => {
      const schema = 'shop'
      await (await openOutbox(pool, { schema, service: 'shop', topics: [recordingTopic()] })).close()
      await (await openInbox(pool, { schema })).close()
      await (await openWorkflows(pool, { schema })).close()
      await (await connect({ log: url, databases: { pool }, schema })).close()
    }
    await start()

    const { rows } = await pool.query(`select tablename from pg_tables where tablename like 'fenbu%'`)
    const names = ['fenbu_schema', ...rows.map((row) => row.tablename)]
    await (await begin(pool)).query(`select ${names.map(creationLock)}`)
    await expect(start()).resolves.toBeUndefined()
  })

  it.each([
    [
      'creation of the schema shop',
      'fenbu_schema',
      ({ pool }) => closing(openInbox(pool, { schema: 'shop' })),
    ],
    ['creation of fenbu_barrier', 'fenbu_barrier', ({ pool }) => closing(openInbox(pool))],
    ['creation of item', 'item', migrate],
  ])('the %s says that it waits', async (what, lock, work) => {
    const database = await openPool()
    const tx = await begin(database.pool)
    await tx.query(`select ${creationLock(lock)}`)
    await expectWait(tx, () => work(database), new RegExp(`${what} has waited .* lock`))
  })

  async function migrate({ url }) {
    const database = await closing(SchemaDatabase.open('postgres', url, undefined))
    await database.migrate([{ name: 'item', create: ['create table item ()'] }], undefined)
  }
})
