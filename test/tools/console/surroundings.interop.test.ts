// The console beside a migration, a busy application, and a broker that is not set up as the defaults are.
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import pg from 'pg'
import { expect, it, onTestFinished } from 'vitest'
import { connect as connectLocks } from '../../../src/lock/index.ts'
import { Inspector, outboxProblems } from '../../../src/tools/inspect/index.ts'
import { recover } from '../../../src/tools/inspect/transactions/index.ts'
import { connect, listInDoubt, openOutbox } from '../../../src/transaction/index.ts'
import { freePort } from '../../free-port.ts'
import { sharedMariaDb, sharedPostgres, sharedRabbitMq } from '../../interop/shared-engines.ts'
import { insertEvents } from '../../outbox/event-rows.ts'
import { startRelay } from '../../platform/engines/relay.ts'
import { closing } from '../../sql/clients/databases.ts'
import { startConsole } from './client.ts'

function poolOf(url) {
  const pool = new pg.Pool({ connectionString: url })
  onTestFinished(() => pool.end())
  return pool
}

async function mysqlPoolOf(url) {
  const pool = (await import('mysql2/promise')).createPool(url)
  onTestFinished(() => pool.end())
  return pool
}

const inspectorOf = (settings) =>
  closing(
    Promise.resolve(new Inspector({ urls: {}, databases: {}, outboxes: [], timeoutMs: 60_000, ...settings })),
  )

async function lockWaiters(pool) {
  const text = `select from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'`
  return (await pool.query(text)).rowCount
}

async function createOutbox(pool) {
  await (
    await openOutbox(pool, { service: 'shop', topics: [{ name: 'a', publish: async () => {} }] })
  ).close()
}

it.each([
  ['PostgreSQL', sharedPostgres, poolOf],
  ['MariaDB', sharedMariaDb, mysqlPoolOf],
])('counts a backlog on %s, and lists a part of it that has the failed events', async (_, engine, open) => {
  const { url } = await engine()
  const pool = await open(url)
  await createOutbox(pool)
  const overdue = Array.from({ length: 700 }, (_, at) => `select '${at}', '{}', ${at}`)
  const later = ['failed', 'later'].map((id) => `select '${id}', '{}', ${Date.now() + 3_600_000}`)
  await pool.query(insertEvents('a', overdue.join(' union all '), 'message_id, event, due_ms'))
  await pool.query(insertEvents('b', later.join(' union all '), 'message_id, event, due_ms'))
  await pool.query(`update fenbu_event set attempts = 1, last_error = 'refused' where message_id = 'failed'`)
  const inspector = await inspectorOf({ databases: { shop: url } })
  const { events, topics, waiting } = await inspector.outbox()
  expect([waiting, events.length, events[0].messageId, events.at(-1).messageId]).toEqual([
    702,
    500,
    '0',
    'failed',
  ])
  expect(topics.toSorted((a, b) => b.count - a.count)).toMatchObject([
    { topic: 'a', count: 700 },
    { topic: 'b', count: 1, error: 'refused' },
  ])
  expect(await inspector.retry({ database: 'shop' })).toBe(1)
})

it('lists the stuck events of one database while another is down', async () => {
  const { url } = await sharedPostgres()
  const pool = poolOf(url)
  await createOutbox(pool)
  await pool.query(insertEvents('a', `select '1', '{}', 1`, 'message_id, event, due_ms'))
  const down = `postgres://127.0.0.1:${await freePort()}/stock`
  const inspector = await inspectorOf({ databases: { stock: down, shop: url } })
  expect(outboxProblems(await inspector.outbox())).toMatchObject([
    {
      code: 'source-down',
      failure: { flag: '--outbox / --database', message: expect.stringMatching(/^stock cannot be reached/) },
    },
    { code: 'outbox-stuck', database: 'shop' },
  ])
})

it('leaves no statement waiting for a lock when it gives up a poll', async () => {
  const { url } = await sharedPostgres()
  const pool = poolOf(url)
  await createOutbox(pool)
  const migration = await pool.connect()
  onTestFinished(() => migration.release(true))
  await migration.query('begin; lock table fenbu_event')
  const waiters = () => lockWaiters(pool)
  const deadline = new AbortController()
  const poll = (await inspectorOf({ databases: { shop: url } })).outbox(deadline.signal).catch(() => 'failed')
  await expect.poll(waiters).toBe(1)
  deadline.abort()
  await expect.poll(waiters).toBe(0)
  expect(await poll).toBe('failed')
})

it('gives up an action that waits for a lock, and leaves no statement behind', async () => {
  const { url } = await sharedPostgres()
  const pool = poolOf(url)
  await createOutbox(pool)
  const migration = await pool.connect()
  onTestFinished(() => migration.release(true))
  await migration.query('begin; lock table fenbu_event')
  const inspector = await inspectorOf({ databases: { shop: url }, timeoutMs: 30 })
  await expect(inspector.retry({ database: 'shop' })).rejects.toMatchObject({ code: 'INSPECT_TIMEOUT' })
  await expect.poll(() => lockWaiters(pool)).toBe(0)
})

it('reads locks, transactions and outboxes as a role that may only read', async () => {
  const { url } = await sharedPostgres()
  const [pool, role] = [poolOf(url), `reader_${randomUUID().slice(0, 8)}`]
  await createOutbox(pool)
  await (await connect({ log: url, databases: { shop: pool } })).close()
  await (await closing(Promise.resolve(connectLocks(url)))).lock('a')
  await pool.query(`create role ${role} login in role pg_read_all_data`)
  const reader = url.replace('postgres@', `${role}@`)
  const inspector = await inspectorOf({
    urls: { lock: [reader], log: [reader] },
    databases: { shop: reader },
  })
  expect(await inspector.locks()).toMatchObject([{ name: 'a' }])
  expect(await inspector.transactions()).toMatchObject({ rows: [] })
  expect(await inspector.outbox()).toMatchObject({ waiting: 0 })
})

it('takes only the given databases, and exits although they have gone silent', async () => {
  const { url } = await sharedPostgres()
  await createOutbox(poolOf(url))
  const relay = await closing(startRelay(url))
  const page = await startConsole(['--outbox', relay.url])
  expect(Object.keys((await (await page.request('session')).json()).sources)).toEqual(['outbox'])
  expect(await page.view('outbox')).toMatchObject({ waiting: 0 })
  relay.silence()
  expect(await page.stop()).toEqual([0, null])
})

it('ends a recovery although a live coordinator is always in the middle of a commit', async () => {
  const [{ url: log }, { url: other }] = [await sharedPostgres(), await sharedPostgres()]
  const databases = { orders: poolOf(log), stock: poolOf(other) }
  const [held, running] = [[], []]
  // Each commit waits until the next has been decided.
  const slow = poolOf(other).on('connect', (client) => {
    const query = client.query.bind(client)
    client.query = (statement, ...rest) =>
      /commit prepared/.test(statement.text ?? statement) && isLoaded
        ? new Promise((resolve) => {
            held.push(resolve)
            if (held.length > 1) held.shift()()
            setTimeout(() => isLoaded && running.push(transfer()), 100)
          }).then(() => query(statement, ...rest))
        : query(statement, ...rest)
  })
  for (const pool of Object.values(databases)) await pool.query('create table entry (amount int)')
  const transactions = await closing(connect({ log, databases: { ...databases, stock: slow } }))
  const transfer = () =>
    transactions.run(async (tx) => {
      for (const pool of [databases.orders, slow])
        await (await tx.use(pool)).query('insert into entry values (1)')
    })
  let isLoaded = true
  running.push(transfer())
  const targets = { log, databases, schema: undefined }
  try {
    await expect
      .poll(() => listInDoubt(targets))
      .toContainEqual(expect.objectContaining({ state: 'committed' }))
    await expect(recover(targets, 60_000, false)).resolves.toMatchObject({ rolledBack: 0 })
  } finally {
    isLoaded = false
    for (const resolve of held) resolve()
    await Promise.all(running)
  }
})

it("reaches RabbitMQ's management API under a path prefix, and reports an unknown virtual host", async () => {
  const { url, managementPort: port } = await sharedRabbitMq()
  const proxy = createServer(({ url, headers }, response) => {
    if (!url.startsWith('/rabbit/')) return void response.writeHead(404).end()
    const path = url.slice('/rabbit'.length)
    request({ host: '127.0.0.1', port, path, headers }, (reply) =>
      reply.pipe(response.writeHead(reply.statusCode)),
    ).end()
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void proxy.close())
  const queuesOf = async (management, mq = url) =>
    (
      await inspectorOf({ urls: { management: [`http://guest:guest@127.0.0.1:${management}`], mq: [mq] } })
    ).queues()
  for (const management of [`${proxy.address().port}/rabbit/`, `${port}/api/queues`])
    expect(await queuesOf(management)).toBeInstanceOf(Array)
  await expect(queuesOf(`${port}/no-prefix`)).rejects.toMatchObject({ code: 'CLI_MANAGEMENT_FAILED' })
  await expect(queuesOf(port, `${url}/misspelt`)).rejects.toThrow(/misspelt.*404/)
})
