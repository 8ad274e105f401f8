// The console while its engines restart or hold a lock, and when it is killed during an action.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { expect, it, onTestFinished } from 'vitest'
import { connect as connectApp } from '../../../src/index.ts'
import { startServer } from '../../../src/server/index.ts'
import { Inspector } from '../../../src/tools/inspect/index.ts'
import { connect, openOutbox } from '../../../src/transaction/index.ts'
import { freePort } from '../../free-port.ts'
import { startRealPostgres } from '../../interop/real-postgres.ts'
import { startRealRabbitMq } from '../../interop/real-rabbitmq.ts'
import { sharedMariaDb, sharedPostgres } from '../../interop/shared-engines.ts'
import { insertEvents } from '../../outbox/event-rows.ts'
import { startRelay } from '../../platform/engines/relay.ts'
import { CURRENT } from '../../release/released-build.js'
import { spawnServer } from '../../release/server-process.js'
import { closing } from '../../sql/clients/databases.ts'
import { dataWhere, startConsole } from './client.ts'
import { provideService, queueWithoutConsumer, transactionInDoubt } from './situations.ts'

function ending(pool) {
  onTestFinished(() => pool.end())
  return pool
}

const poolOf = (connectionString) => ending(new pg.Pool({ connectionString }).on('error', () => {}))

async function createOutbox(pool) {
  await (
    await openOutbox(pool, { service: 'shop', topics: [{ name: 'a', publish: async () => {} }] })
  ).close()
}

/** Keeps the views and the overview open while the engine is killed and started again. */
async function expectRecovery(flags, views, sources, { kill, start }) {
  const page = await startConsole([...flags, '--timeout-ms', '3000', '--poll-ms', '200'])
  const shown = {}
  for (const view of [...views, 'overview'])
    void (async () => {
      for await (const { type, data } of await page.watch(view))
        shown[view] =
          view === 'overview'
            ? [...data.pending, ...data.problems.items.map(({ code, source }) => `${code} ${source}`)].sort()
            : type
    })().catch(() => (shown[view] = 'disconnected'))
  const expectShown = (type, overview) =>
    expect.poll(() => shown).toEqual({ ...Object.fromEntries(views.map((view) => [view, type])), overview })
  await expectShown('data', [])
  await kill()
  await expectShown(
    'failed',
    sources.map((source) => `source-down ${source}`),
  )
  await start()
  await expectShown('data', [])
}

it('reports a killed fenbu server, and recovers with it', async () => {
  const [data, port] = [await mkdtemp(join(tmpdir(), 'fenbu-console-')), await freePort()]
  const spawn = () => spawnServer(CURRENT, ['--port', `${port}`, '--data', data])
  let server = spawn()
  const kill = () => server.stop('SIGKILL')
  onTestFinished(() => kill().then(() => rm(data, { recursive: true })))
  const views = ['services', 'queues', 'locks', 'znode', 'cluster']
  await expectRecovery(['--url', await server.ready], views, ['cluster', 'management', 'registry'], {
    kill,
    start() {
      server = spawn()
      return server.ready
    },
  })
})

it('reads and acts at the default timeout, also if the first server that a client tries is silent', async () => {
  const { url } = await closing(startServer({ temporary: true, port: 0, drainTimeoutMs: 0 }))
  const app = await closing(connectApp(url))
  await provideService({ app })
  await queueWithoutConsumer({ app })
  const relay = await closing(startRelay(url))
  relay.silence()
  const both = [`${relay.url},${new URL(url).host}`]
  const use = async (_, at) => {
    // Clients with the same options would share a connection.
    const settings = { databases: {}, outboxes: [], timeoutMs: 5_000 - at }
    const urls = { lock: both, registry: both, mq: both }
    const inspector = await closing(Promise.resolve(new Inspector({ urls, ...settings })))
    return await Promise.all([
      inspector.locks(),
      inspector.services(),
      inspector.readDeadLetters('mails', 1),
      inspector.call({ service: 'order', method: 'buy', args: '[]' }, new AbortController().signal),
    ])
  }
  for (const answers of await Promise.all(Array.from({ length: 8 }, use)))
    expect(answers).toMatchObject([[], [{ name: 'order' }], { total: 0 }, { value: { text: '{}' } }])
})

it('reports a killed PostgreSQL, and recovers with it', async () => {
  const postgres = await startRealPostgres(['max_prepared_transactions=10'])
  onTestFinished(() => postgres.stop())
  const { url } = postgres
  const orders = poolOf(url)
  await (await connect({ log: url, databases: { orders } })).close()
  await createOutbox(orders)
  const flags = ['--lock', url, '--log', url, '--database', `orders=${url}`]
  await expectRecovery(
    flags,
    ['transactions', 'outbox', 'locks', 'workflows'],
    ['log', 'outbox', 'workflows'],
    postgres,
  )
})

it('reports a killed RabbitMQ, and recovers with it', async () => {
  const rabbit = await startRealRabbitMq(true)
  onTestFinished(() => rabbit.stop())
  const at = (scheme, port) => `${scheme}://guest:guest@127.0.0.1:${port}`
  const flags = ['--mq', at('amqp', rabbit.port), '--management', at('http', rabbit.managementPort)]
  await expectRecovery(flags, ['queues'], ['management', 'mq'], rabbit)
})

it('leaves no connection on MariaDB when a poll of the outbox meets a table lock', async () => {
  const { url } = await sharedMariaDb()
  const setUp = mysql.createPool(url)
  await createOutbox(setUp).finally(() => setUp.end())
  const migration = ending(await mysql.createConnection(url))
  await migration.query('lock tables fenbu_event write')
  const text =
    'select state from information_schema.processlist where db = database() and id <> connection_id()'
  const others = async () => (await migration.query(text))[0].map(({ state }) => state)
  const settings = { urls: {}, databases: { shop: url }, outboxes: [], timeoutMs: 60_000 }
  const inspector = await closing(Promise.resolve(new Inspector(settings)))
  const deadline = new AbortController()
  const poll = inspector.outbox(deadline.signal).catch(() => 'failed')
  await expect.poll(others).toContain('Waiting for table metadata lock')
  deadline.abort()
  expect(await poll).toBe('failed')
  await expect.poll(others).toEqual([])
  await migration.query('unlock tables')
  expect(await inspector.outbox()).toMatchObject({ waiting: 0 })
})

it('loses nothing when it is killed in the middle of a retry', async () => {
  const { url } = await sharedPostgres()
  const pool = poolOf(url)
  await createOutbox(pool)
  await pool.query(
    insertEvents(
      'a',
      `select n, n, ${Date.now() + 240_000}, 1, 'refused' from generate_series(1, 20) n`,
      'message_id, event, due_ms, attempts, last_error',
    ),
  )
  const holder = await pool.connect()
  onTestFinished(() => holder.release(true))
  await holder.query('begin; lock table fenbu_event in share mode')
  const flags = ['--outbox', `shop=${url}`, '--write']
  const first = await startConsole(flags)
  const retry = first.act('retry', { database: 'shop' }).catch(() => 'killed')
  const waiters = `select from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'`
  await expect.poll(async () => (await pool.query(waiters)).rowCount).toBe(1)
  await first.stop('SIGKILL')
  expect(await retry).toBe('killed')
  await holder.query('rollback')
  await (await startConsole(flags)).act('retry', { database: 'shop' })
  expect((await pool.query(`select from fenbu_event where due_ms <= ${Date.now()}`)).rowCount).toBe(20)
  const sent = []
  await closing(
    openOutbox(pool, { service: 'shop', topics: [{ name: 'a', publish: async (n) => void sent.push(n) }] }),
  )
  await expect.poll(() => sent.toSorted((a, b) => a - b)).toEqual([...Array(20).keys()].map((n) => n + 1))
})

it.each([1, 2])('loses nothing when it is killed at commit %i of a recovery', async (nth) => {
  const [log, orders, stock] = await Promise.all([1, 2, 3].map(async () => (await sharedPostgres()).url))
  const databases = { orders: poolOf(orders), stock: poolOf(stock) }
  for (const pool of Object.values(databases))
    await pool.query('create table account as select 100 as balance')
  const { balances } = await transactionInDoubt({ urls: { log, orders, stock }, databases })
  const flags = ['--log', log, '--database', `orders=${orders}`, '--database', `stock=${stock}`, '--write']
  const resolve = async (page) => {
    const { items } = await dataWhere(page.watch('transactions'), ({ total }) => total > 0)
    return await page.act('resolve', { id: items[0].id, resolution: 'recover', dryRun: false })
  }
  const dying = await startConsole(flags, {
    NODE_OPTIONS: `--import ${new URL('die-at-commit.js', import.meta.url)}?${nth}`,
  })
  await expect(resolve(dying)).rejects.toThrow(/^(?:terminated|fetch failed)$/)
  expect(await dying.exited).toEqual([null, 'SIGKILL'])
  expect(await balances()).not.toEqual([90, 110])
  const page = await startConsole(flags)
  expect(await resolve(page)).toMatchObject({ finished: [expect.any(String)] })
  expect(await balances()).toEqual([90, 110])
  await expect.poll(page.problems).toEqual([])
})
