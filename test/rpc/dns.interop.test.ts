// Replicas behind one name. They share a port, so each needs a loopback address of its own.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { expect, it } from 'vitest'
import { createDubboClient, createDubboServer, openDubboRegistry } from '../../src/dubbo/index.ts'
import { connect } from '../../src/index.ts'
import { createSpringClient, openSpringRegistry } from '../../src/spring-cloud/index.ts'
import { fetchDescription } from '../../src/tools/inspect/services/methods.ts'
import { freePort } from '../free-port.ts'
import { fakeResolver } from '../registry/fake-resolver.ts'
import { atEnd, callFrom, gate, serve } from './fixture.ts'

const timeoutMs = 50_000
const pem = (name) => readFileSync(`test/platform/host/certificates/${name}`, 'utf8')

async function replica(host, port, options = {}) {
  const server = await serve(undefined, { host, port, shedding: false, ...options })
  await server.provide('stock', { who: () => host })
  return server
}

/** Within a test, only a failure makes this application resolve a name again. */
async function consumer(registry) {
  const app = await connect({ registry }, { registry: { verifyMs: 600_000 }, consume: { timeoutMs } })
  atEnd(() => app.close())
  return app
}

it.each([
  ['one list', []],
  ['merged lists', ['static:']],
])('a rolling replacement of three replicas fails no call, with %s', async (_, others) => {
  const port = await freePort()
  const records = { stock: ['127.0.0.2', '127.0.0.3', '127.0.0.4'] }
  fakeResolver(records)
  const old = await Promise.all(records.stock.map((host) => replica(host, port)))
  const stock = (await consumer([`static:stock=dns:stock:${port}`, ...others])).service('stock')

  const answering = new Set()
  const errors = []
  let isDone = false
  const callers = Array.from({ length: 10 }, async () => {
    while (!isDone && errors.length === 0)
      await stock.who().then(
        (host) => answering.add(host),
        (error) => errors.push(error),
      )
  })
  const untilAnswering = (count) => expect.poll(() => errors[0] ?? answering.size).toBe(count)

  await untilAnswering(3)
  for (const [at, server] of old.entries()) {
    const host = `127.0.0.${5 + at}`
    await replica(host, port)
    // As with a cached answer, the name still has the address of the replica that stops.
    records.stock = [...records.stock, host]
    await server.close()
    await untilAnswering(4 + at)
    records.stock = records.stock.slice(1)
  }
  isDone = true
  await Promise.all(callers)
  expect(errors).toEqual([])
})

it('a call waits for a new lookup when the only known address has gone', async () => {
  const port = await freePort()
  const records = { stock: ['127.0.0.2'] }
  fakeResolver(records)
  const app = await consumer(`static:stock=dns:stock:${port}`)
  await app.registry.watch('stock').ready()

  await replica('127.0.0.3', port)
  records.stock = ['127.0.0.3']
  expect(await app.service('stock').who()).toBe('127.0.0.3')
})

it('with a plain name, a call that a draining replica refuses is sent again on a new connection', async () => {
  const port = await freePort()
  fakeResolver({ stock: ['127.0.0.2', '127.0.0.3'] })
  const draining = await replica('127.0.0.2', port)
  await replica('127.0.0.3', port)
  // It keeps its port open, and stays the first record, until its own work ends.
  const ownWork = gate()
  atEnd(() => ownWork.open())
  void draining.drain({ ownWork: ownWork.opened })
  const direct = (await consumer(`static:stock=127.0.0.2:${port}`)).service('stock')
  await expect.poll(() => direct.who().catch(({ code }) => code)).toBe('RPC_DRAINING')

  expect(await (await consumer(`static:stock=stock:${port}`)).service('stock').who()).toBe('127.0.0.3')
})

it('checks a certificate against the name, and not against the address', async () => {
  // The certificate is for localhost and 127.0.0.1.
  fakeResolver({ 'localhost.': ['127.0.0.2'], other: ['127.0.0.1'] })
  const port = await freePort()
  for (const host of ['127.0.0.1', '127.0.0.2'])
    await replica(host, port, { tls: { cert: pem('server.crt'), key: pem('server.key') } })
  const tls = { ca: pem('ca.crt') }

  const { registry } = await consumer(`static:stock=dns:localhost.:${port}`)
  expect(await callFrom(registry, { tls }).invoke('stock', 'who')).toBe('127.0.0.2')
  const { instances } = await registry.watch('stock').ready()
  expect(await fetchDescription(instances[0], { tls, timeoutMs })).toMatchObject({ service: 'stock' })

  const other = await consumer(`static:stock=dns:other:${port};fenbu.Health=127.0.0.1:${port}`)
  const client = callFrom(other.registry, { tls })
  expect(await client.invoke('fenbu.Health', 'check')).toBe('serving')
  await expect(client.invoke('stock', 'who')).rejects.toMatchObject({ code: 'RPC_UNREACHABLE' })
  const named = callFrom(other.registry, { tls: { ...tls, serverName: 'localhost' } })
  expect(await named.invoke('stock', 'who')).toBe('127.0.0.1')
})

it('a Spring client sends the name as Host, and no header whose value is undefined', async () => {
  fakeResolver({ stock: ['127.0.0.2'] })
  const server = createServer(({ headers }, response) => response.end(JSON.stringify(headers)))
  await once(server.listen(0, '127.0.0.2'), 'listening')
  atEnd(() => server.close())
  const host = `stock:${server.address().port}`
  await using registry = await openSpringRegistry(`static:stock=dns:${host}`)
  await using client = createSpringClient({ registry, timeoutMs })

  const response = await client.service('stock').fetch('/', { headers: { authorization: undefined, a: 'b' } })
  expect(await response.json()).toEqual({ host, a: 'b', connection: 'keep-alive' })
})

it('a Dubbo client calls each address of a name', async () => {
  const port = await freePort()
  const hosts = ['127.0.0.2', '127.0.0.3']
  fakeResolver({ stock: hosts })
  const interfaces = { 'demo.Stock': { who: 'java.lang.String who()' } }
  for (const host of hosts) {
    const server = await createDubboServer({ host, port, interfaces })
    atEnd(() => server.close({ timeoutMs: 0 }))
    await server.provide('demo.Stock', { who: () => host })
  }
  await using registry = await openDubboRegistry(`static:demo.Stock@0.0.0=dns:stock:${port}`)
  await using client = createDubboClient({ registry, interfaces, timeoutMs })

  const stock = client.service('demo.Stock', { loadBalance: 'round-robin' })
  expect([await stock.who(), await stock.who()].sort()).toEqual(hosts)
})
