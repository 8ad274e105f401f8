// A deployment for the console, and a function that causes each problem of its overview. Everything ends with the test.
import { spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, vi } from 'vitest'
import { ruleStore } from '../../../src/governance/rules/rule-store.ts'
import { connect } from '../../../src/index.ts'
import { DiskThread } from '../../../src/platform/host/disk/disk-thread.ts'
import { defineError } from '../../../src/rpc/index.ts'
import { startServer } from '../../../src/server/index.ts'
import {
  connect as connectTransactions,
  listInDoubt,
  openOutbox,
  openSqlite,
} from '../../../src/transaction/index.ts'
import { startRealRabbitMq } from '../../interop/real-rabbitmq.ts'
import { sharedPostgres, sharedRabbitMq, sharedZooKeeper } from '../../interop/shared-engines.ts'
import { startBrokerCluster } from '../../server/broker/cluster-broker.ts'
import { openClient } from '../../sql/clients/clients.mjs'
import { closing } from '../../sql/clients/databases.ts'

/**
 * `fenbu` is a server with SQLite files, and `cluster` has three members instead. `engines` is ZooKeeper, RabbitMQ and
 * PostgreSQL; `own-broker` is the same with a private RabbitMQ, which `diskAlarm` needs.
 */
export type WorldKind = 'fenbu' | 'cluster' | 'engines' | 'own-broker'
export type World = Awaited<ReturnType<typeof openWorld>>

/** `flags` are those of `fenbu console`, without `--write` and `--port`. `app` is an application on the same engines. */
export async function openWorld(kind: WorldKind) {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-console-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const isFenbu = kind === 'fenbu' || kind === 'cluster'
  const engines = await (isFenbu ? startFenbu(kind, folder) : startEngines(kind))
  const database = async (name) => (isFenbu ? `sqlite:${folder}/${name}.db` : (await sharedPostgres()).url)
  const [log, orders, stock, events] = await Promise.all(['log', 'orders', 'stock', 'events'].map(database))
  const databases = { orders: await openHandle(orders), stock: await openHandle(stock) }
  for (const handle of Object.values(databases)) {
    await handle.query('create table account (id integer primary key, balance int not null)')
    await handle.query('insert into account values (1, 100)')
  }
  // The console refuses a file that does not exist, and reports an outbox without tables.
  await (await connectTransactions({ log, databases })).close()
  const orm = await closing(Promise.resolve(openClient('driver', events)))
  await (
    await openOutbox(orm.client, {
      service: 'shop',
      topics: [{ name: 'order.placed', publish: async () => {} }],
    })
  ).close()
  const app = await closing(connect(engines.targets, { timeoutMs: 60_000, registry: { cacheFolder: false } }))
  const flags = [
    ...engines.flags,
    '--log',
    log,
    '--database',
    `orders=${orders}`,
    '--database',
    `stock=${stock}`,
    '--outbox',
    `events=${events}`,
  ]
  return { ...engines, kind, folder, flags, app, orm, databases, urls: { log, orders, stock, events } }
}

/** Stops two of the three members of a `cluster`. Returns a function that starts them again. */
export async function noQuorum({ cluster }: World) {
  await Promise.all([cluster.stopMember(1), cluster.stopMember(2)])
  return () => Promise.all([cluster.startMember(1), cluster.startMember(2)])
}

/** Raises the disk alarm of the fenbu servers, or of an `own-broker`. Returns a function that clears it. */
export async function diskAlarm({ rabbit, kind }: World) {
  if (kind === 'engines') throw new Error('an alarm of the shared RabbitMQ would block other tests')
  if (rabbit) {
    await rabbit.setDiskFreeLimit(2 ** 50)
    return () => rabbit.setDiskFreeLimit(50e6)
  }
  const { run } = DiskThread.prototype
  const spy = vi.spyOn(DiskThread.prototype, 'run').mockImplementation(function (name, ...args) {
    // Below the reserve of the broker, and enough for the log.
    return name === 'freeBytes' ? Promise.resolve(130 * 2 ** 20) : run.call(this, name, ...args)
  })
  onTestFinished(() => spy.mockRestore())
  return async () => spy.mockRestore()
}

/** Provides a service with the methods `buy(item, count)`, `fail()` and the stream `count(last)`. */
export function provideService({ app }: World, name = 'order', options = {}) {
  const SoldOut = defineError('SOLD_OUT', { outcome: 'executed' })
  const methods = {
    buy: async (item, count) => ({ item, count }),
    fail: () => Promise.reject(SoldOut('sold out')),
    async *count(last) {
      for (let number = 1; number <= last; number++) yield number
    },
  }
  return app.provide(name, methods, { methods: ['buy', 'fail', 'count'], ...options })
}

/** Sets a rule for a service that nobody provides. `provideService` ends the problem. */
export async function serviceWithoutProvider({ app }: World, name = 'payment') {
  await ruleStore(app.coordination).set({ format: 1, rules: [{ service: name, retries: { max: 1 } }] })
}

/** Sends messages to a queue that nobody consumes. Returns a function that starts a consumer. */
export async function queueWithoutConsumer({ app }: World, name = 'mails', count = 3) {
  const queue = app.mq.queue(name)
  await Promise.all(Array.from({ length: count }, (_, at) => queue.send({ at })))
  return () => queue.consume(() => {})
}

/** Keeps sending to a queue whose consumer hangs. Returns a function that stops the sender and lets the consumer work. */
export async function growingQueue({ app }: World, name = 'reports') {
  const queue = app.mq.queue(name)
  let release = () => {}
  const released = new Promise((resolve) => {
    release = resolve
  })
  await queue.consume(() => released, { concurrency: 1, prefetch: 1 })
  const sending = new Set()
  const timer = setInterval(() => {
    const sent = queue.send({}).finally(() => sending.delete(sent))
    sending.add(sent)
  }, 10)
  const end = async () => {
    clearInterval(timer)
    release()
    await Promise.all(sending)
  }
  onTestFinished(end)
  return end
}

/**
 * Makes three dead letters with the error `out of stock: sku N`, and two with `<b>card declined</b>`. The consumer stays, and
 * adds the `id` of each message that it gets from then on to `handled`. `untilDead` waits for a number of ready dead letters:
 * RabbitMQ returns those that an action has held only after the action has ended.
 */
export async function deadLetters({ app }: World, name = 'orders') {
  const queue = app.mq.queue(name)
  const handled = []
  let dead = 0
  const handle = ({ id }) => {
    if (dead < 5) throw new Error(id <= 3 ? `out of stock: sku ${100 + id}` : '<b>card declined</b>')
    handled.push(id)
  }
  await queue.consume(handle, { retryDelaysMs: [], onDead: () => dead++ })
  for (let id = 1; id <= 5; id++) await queue.send({ id, item: 'HHKB键盘', password: 'hunter2' })
  await expect.poll(() => dead).toBe(5)
  const channel = await app.mq.channel()
  const depth = async () =>
    (await channel.call('queue.declare', { queue: `${name}.dead`, passive: true })).messageCount
  const untilDead = async (count) => await expect.poll(depth).toBe(count)
  await untilDead(5)
  return { handled, untilDead }
}

/** Kills a coordinator after its decision to commit. Once the transaction is recovered, `balances` gives 90 and 110. */
export async function transactionInDoubt({ urls, databases }: World) {
  const script = fileURLToPath(new URL('dying-coordinator.js', import.meta.url))
  const child = spawn(process.execPath, [script, urls.log, urls.orders, urls.stock], {
    stdio: ['ignore', 'ignore', 'inherit'],
  })
  expect(await once(child, 'exit')).toEqual([null, 'SIGKILL'])
  const balance = async (handle) => (await handle.query('select balance from account')).rows[0].balance
  return { balances: () => Promise.all(Object.values(databases).map(balance)) }
}

/** Rolls back a saga whose step `reserve` cannot be compensated, and stops its process. `steps-resolved` ends the problem. */
export async function stuckStep({ urls, databases }: World) {
  const transactions = await connectTransactions({ log: urls.log, databases })
  const step = transactions.step('reserve', {
    action: async () => {},
    cancel: () => Promise.reject(new Error('the warehouse is closed')),
  })
  const saga = transactions.run(async (tx) => {
    await tx.call(step, { sku: '<b>HHKB</b>', password: 'hunter2' })
    throw new Error('regret')
  })
  await expect(saga).rejects.toThrow('regret')
  await expect
    .poll(async () => (await listInDoubt({ log: urls.log, databases }))[0]?.problem)
    .toContain('warehouse')
  await transactions.close()
}

/**
 * Stores an event of `order.placed` that has failed and is not due for two minutes. Its relay would succeed now, so a retry adds
 * the event to `sent`.
 */
export async function stuckOutboxEvent({ orm, urls }: World, event: unknown = { id: 1 }) {
  const sent = []
  const failing = { name: 'order.placed', publish: () => Promise.reject(new Error('the broker refused it')) }
  const first = await openOutbox(orm.client, { service: 'shop', topics: [failing], pollMs: 100 })
  await orm.transaction((tx) => first.publish(tx, failing, event))
  const handle = await openHandle(urls.events)
  await expect
    .poll(async () => (await handle.query('select attempts from fenbu_event where attempts > 0')).rows)
    .toHaveLength(1)
  await first.close()
  await handle.query('update fenbu_event set due_ms = due_ms + 120000')
  await closing(
    openOutbox(orm.client, {
      service: 'shop',
      topics: [{ ...failing, publish: async (event) => void sent.push(event) }],
      pollMs: 100,
    }),
  )
  return { sent }
}

async function startFenbu(kind, folder) {
  if (kind === 'fenbu') {
    const server = await closing(startServer({ data: join(folder, 'server'), port: 0, drainTimeoutMs: 0 }))
    return { targets: server.url, flags: ['--url', server.url], server }
  }
  const cluster = await startBrokerCluster()
  onTestFinished(() => cluster.stop())
  const url = `fenbu://${cluster.addresses.join()}`
  return { targets: url, flags: ['--url', url], cluster }
}

/** Each world has a virtual host of its own. */
async function startEngines(kind) {
  const rabbit = kind === 'own-broker' ? await startRealRabbitMq(true) : undefined
  if (rabbit) onTestFinished(() => rabbit.stop())
  const [{ port, managementPort }, { url: coordination }] = await Promise.all([
    rabbit ?? sharedRabbitMq(),
    sharedZooKeeper(),
  ])
  const host = `console-${randomUUID()}`
  const request = async (method, path, body) => {
    const headers = { authorization: `Basic ${btoa('guest:guest')}`, 'content-type': 'application/json' }
    const response = await fetch(`http://127.0.0.1:${managementPort}/api/${path}`, {
      method,
      headers,
      body: JSON.stringify(body),
    })
    expect(response.ok).toBe(true)
  }
  await request('PUT', `vhosts/${host}`, {})
  await request('PUT', `permissions/${host}/guest`, { configure: '.*', write: '.*', read: '.*' })
  if (!rabbit) onTestFinished(() => request('DELETE', `vhosts/${host}`))
  const mq = `amqp://guest:guest@127.0.0.1:${port}/${host}`
  const flags = [
    '--coordination',
    coordination,
    '--mq',
    mq,
    '--management',
    `http://guest:guest@127.0.0.1:${managementPort}`,
    // RabbitMQ updates its counts every 5 s, and growth needs two updates within 16 polls.
    '--poll-ms',
    '1000',
  ]
  return { targets: { coordination, mq }, flags, rabbit }
}

async function openHandle(url) {
  if (url.startsWith('sqlite:')) return await closing(openSqlite(url))
  const { default: pg } = await import('pg')
  const pool = new pg.Pool({ connectionString: url })
  onTestFinished(() => pool.end())
  return pool
}
