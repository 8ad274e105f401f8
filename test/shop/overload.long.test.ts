import { once } from 'node:events'
import { Agent, request } from 'node:http'
import { json } from 'node:stream/consumers'
import { expect, onTestFinished, test } from 'vitest'
import { Stores } from '../../examples/shop/src/stores/stores.ts'
import { connect } from '../../src/index.ts'
import { currentCall } from '../../src/rpc/index.ts'
import { startServer } from '../../src/server/index.ts'
import { gate } from '../rpc/fixture.ts'
import { Program, shopFolder } from './shop-process.ts'

const RUNNING_MAX = 64
const ADMITTED_MAX = 256
const CLIENTS = 300
const POOL_SIZE = 8

/** Starts a server without services. `start` adds a process of the shop, and resolves with its URL. */
async function emptyShop() {
  const folder = await shopFolder()
  const server = await startServer({ data: folder.path, port: 0 })
  const app = await connect(server.url, { name: 'shop', registry: { cacheFolder: false } })
  onTestFinished(async () => {
    await app.close()
    await server.close()
    await folder.remove()
  })
  const start = async (...args: string[]) => {
    const program = new Program('shop-process.js', ['--run', 'overload', ...args], folder.path)
    onTestFinished(() => program.kill())
    return (await program.printed(/ready at (\S+)\n/))[1]
  }
  return { folder, server, app, start }
}

/** Starts the real gateway in front of an order provider that runs `buy`, and resolves with the gateway's URL. */
async function gatewayBefore(buy: () => Promise<object>) {
  const { server, app, start } = await emptyShop()
  await app.provide('order', { buy }, { deduplicate: false })
  return start('--role', 'gateway', '--port', '0', '--engines', server.url)
}

test('the gateway refuses the orders beyond its admission limit without running them, and fails none', async () => {
  const overflowRefused = gate()
  const executed: string[] = []
  let [running, mostRunning, refused] = [0, 0, 0]
  const url = await gatewayBefore(async () => {
    const id = currentCall().idempotencyKey!
    if (!id.startsWith('order-')) return { id, status: 'confirmed' }
    executed.push(id)
    mostRunning = Math.max(mostRunning, ++running)
    await overflowRefused.opened
    running--
    return { id, status: 'confirmed' }
  })
  const agent = new Agent({ keepAlive: true, maxFreeSockets: CLIENTS })
  onTestFinished(() => agent.destroy())
  const send = async (method: string, path: string, body?: object) => {
    const sent = request(url + path, { method, agent, headers: { 'content-type': 'application/json' } })
    const [response] = await once(sent.end(JSON.stringify(body)), 'response')
    return {
      status: response.statusCode,
      retryAfter: response.headers['retry-after'],
      body: await json(response),
    }
  }
  const order = async (requestId: string) => {
    const reply = await send('POST', '/orders', { item: 'HHKB键盘', requestId })
    if (reply.status !== 201 && ++refused === CLIENTS - ADMITTED_MAX) overflowRefused.open()
    return { requestId, ...reply }
  }
  // The orders that are held have a timeout, so connections are opened and modules loaded before they are sent.
  await expect
    .poll(async () => (await send('POST', '/orders', { item: 'HHKB键盘' })).status, { timeout: 60_000 })
    .toBe(201)
  await Promise.all(Array.from({ length: CLIENTS }, () => send('GET', '/health')))

  const replies = await Promise.all(Array.from({ length: CLIENTS }, (_, n) => order(`order-${n}`)))

  const refusals = replies.filter(({ status }) => status !== 201)
  expect(refusals.length).toBeGreaterThanOrEqual(CLIENTS - ADMITTED_MAX)
  for (const refusal of refusals)
    expect(refusal).toMatchObject({
      status: 503,
      retryAfter: '1',
      body: { error: { code: 'GOVERNANCE_BULKHEAD_FULL', outcome: 'not-executed' } },
    })
  const confirmed = replies.filter(({ status }) => status === 201).map(({ requestId }) => requestId)
  expect(executed.toSorted()).toEqual(confirmed.toSorted())
  expect(confirmed.length).toBeGreaterThanOrEqual(RUNNING_MAX)
  expect(mostRunning).toBeLessThanOrEqual(RUNNING_MAX)
  expect((await order('afterwards')).status).toBe(201)
})

test('an order provider runs as many orders as its pool has connections, and refuses others after 1.5 s', async () => {
  const { folder, server, app, start } = await emptyShop()
  const databases = { orders: `sqlite://${folder.path}/orders.db`, stock: `sqlite://${folder.path}/stock.db` }
  await Stores.prepare(databases, 'overload', 1_000)
  const engines = [server.url, databases.orders, databases.stock].join()
  // No order that is admitted ends during the test.
  await start('--role', 'order', '--mode', 'saga', '--engines', engines, '--each-ms', '600000')
  const orders = app.service('order', { timeoutMs: 60_000, retries: 0 })
  await expect.poll(() => orders.busiest()).toBe(0)

  const ended = new AbortController()
  onTestFinished(() => ended.abort())
  const refusals = Array.from({ length: POOL_SIZE + 1 }, (_, position) =>
    orders
      .with({ signal: ended.signal })
      .buy('HHKB键盘')
      .catch((error) => ({ position, error })),
  )

  expect(await Promise.race(refusals)).toMatchObject({
    position: POOL_SIZE,
    error: {
      code: 'GOVERNANCE_BULKHEAD_FULL',
      outcome: 'not-executed',
      message: expect.stringContaining('within 1500 ms'),
    },
  })
})
