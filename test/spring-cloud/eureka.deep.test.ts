// The registry on a real Eureka server, with its default self-preservation.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { request } from 'node:http'
import { createServer } from 'node:https'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { startEurekaServer } from '../../examples/java-interop/peers.js'
import { openSpringRegistry } from '../../src/spring-cloud/index.ts'
import { listening } from '../dubbo/recording.ts'
import { freePort } from '../free-port.ts'

const SLOW = { timeout: 60_000, interval: 100 }
const LONG = { timeout: 400_000 }
const SHORT_CACHE = { 'eureka.server.response-cache-update-interval-ms': 1_000 }
const HOST = '127.0.0.1'

let eureka: Awaited<ReturnType<typeof startEurekaServer>>
beforeAll(async () => {
  eureka = await startEurekaServer(SHORT_CACHE)
}, 400_000)
afterAll(() => eureka.kill())

async function open(options = {}, url = eureka.url) {
  const limits = { verifyMs: 200, registerTimeoutMs: 60_000, changeTimeoutMs: 20_000 }
  const registry = await openSpringRegistry(url, { ...limits, ...options })
  onTestFinished(() => registry.close(), 30_000)
  return registry
}

async function listOf(registry, service) {
  const watch = registry.watch(service)
  await watch.ready()
  return () => watch.current.instances
}

const api = (method, path) =>
  fetch(`http://${HOST}:${eureka.port}/eureka/apps/${path}`, {
    method,
    headers: { accept: 'application/json', connection: 'close' },
  })
const statusOf = async ({ instance }) => {
  const response = await api('GET', `${instance.service.toUpperCase()}/${instance.id}`)
  return response.ok ? (await response.json()).instance.status : response.status
}

it('shows an instance under any case of its name, then its changes and its removal', LONG, async () => {
  const [provider, consumer] = [await open(), await open()]
  const list = await listOf(consumer, 'order-Service')
  expect(await list()).toEqual([])
  const fields = { host: HOST, port: 7001, weight: 7, zone: 'a', metadata: { 队列: '键盘' } }
  const registration = await provider.register({ service: 'Order-service', ...fields })
  await expect.poll(list, SLOW).toMatchObject([{ ...fields, id: registration.instance.id, state: 'up' }])
  await expect.poll(() => consumer.services(), SLOW).toContain('order-service')
  await registration.update({ weight: 100 })
  await expect.poll(list, SLOW).toMatchObject([{ weight: 100 }])
  for (const state of ['draining', 'up', 'draining']) {
    await registration.update({ state })
    await expect.poll(list, SLOW).toMatchObject([{ state }])
  }
  await registration.deregister()
  await expect.poll(list, SLOW).toEqual([])
})

it("keeps an operator's override, and registers again after its removal or an eviction", LONG, async () => {
  const registry = await open()
  const registration = await registry.register({ service: 'stock', host: HOST, port: 7001 })
  const [list, path] = [await listOf(registry, 'stock'), `STOCK/${registration.instance.id}`]
  await api('PUT', `${path}/status?value=OUT_OF_SERVICE`)
  await registration.update({ weight: 200 })
  await expect.poll(list, SLOW).toMatchObject([{ state: 'draining', weight: 200 }])
  for (const removed of [`${path}/status`, path]) {
    await api('DELETE', removed)
    await expect.poll(() => statusOf(registration), SLOW).toBe('UP')
  }
})

it('refuses a wrong path, and a metadata key that Eureka cannot store', LONG, async () => {
  const register = (registry, metadata) =>
    registry.register({ service: 'bad', host: HOST, port: 1, metadata })
  const refused = { code: 'REGISTRY_REFUSED' }
  await expect(register(await open({}, `${eureka.url}/other`), {})).rejects.toMatchObject(refused)
  await expect(register(await open(), { 'a b': '' })).rejects.toMatchObject(refused)
})

it('fails over to a server behind TLS and basic authentication, and sends heartbeats', LONG, async () => {
  const pem = (name) =>
    readFileSync(new URL(`../platform/host/certificates/${name}`, import.meta.url), 'utf8')
  const heartbeats = []
  const proxy = await listening(
    createServer({ cert: pem('server.crt'), key: pem('server.key') }, (incoming, outgoing) => {
      const { method, url: path, headers } = incoming
      if (headers.authorization !== `Basic ${btoa('admin:p@ss')}`) return outgoing.writeHead(401).end()
      const forwarded = request({ host: HOST, port: eureka.port, method, path, headers }, (answer) => {
        if (method === 'PUT') heartbeats.push(answer.statusCode)
        answer.pipe(outgoing.writeHead(answer.statusCode, answer.headers))
      })
      return incoming.pipe(forwarded.on('error', () => outgoing.destroy()))
    }),
  )
  onTestFinished(proxy.close)
  const hosts = `${HOST}:${await freePort()},${HOST}:${proxy.port}`
  const register = async (password) => {
    const options = { tls: { ca: pem('ca.crt') }, sessionTimeoutMs: 12_000 }
    const registry = await open(options, `eureka://admin:${password}@${hosts}/eureka/`)
    expect(registry.status().url).not.toContain(password)
    return await registry.register({ service: 'secure', host: HOST, port: 7001 })
  }
  await expect(register('wrong')).rejects.toMatchObject({ code: 'REGISTRY_REFUSED' })
  expect(await statusOf(await register('p%40ss'))).toBe('UP')
  await expect.poll(() => heartbeats, SLOW).toContain(200)
})

it('keeps its list while a restarted server is empty, and registers again', LONG, async () => {
  // This provider registers again as slowly as a Java instance.
  const slow = await open({ verifyMs: 600_000, sessionTimeoutMs: 1_800_000 })
  await slow.register({ service: 'slow', host: HOST, port: 7001 })
  const registry = await open()
  const registration = await registry.register({ service: 'quick', host: HOST, port: 7002 })
  const watch = registry.watch('slow')
  await expect.poll(() => watch.current?.instances, SLOW).toHaveLength(1)
  await eureka.kill()
  eureka = await startEurekaServer({ ...SHORT_CACHE, 'server.port': eureka.port })
  await expect.poll(() => statusOf(registration), SLOW).toBe('UP')
  await expect.poll(await listOf(registry, 'quick'), SLOW).toHaveLength(1)
  expect(watch.current).toMatchObject({ source: 'kept', instances: [{ port: 7001 }] })
})

it('loses the lease of a frozen provider, which registers again when it resumes', LONG, async () => {
  await eureka.kill()
  eureka = await startEurekaServer({
    ...SHORT_CACHE,
    'eureka.server.enable-self-preservation': false,
    'eureka.server.eviction-interval-timer-in-ms': 1_000,
  })
  const registry = await open({ sessionTimeoutMs: 6_000 })
  const { instance } = await registry.register({ service: 'order', host: HOST, port: 1 })
  const registeredMs = async () =>
    (await (await api('GET', `ORDER/${instance.id}`)).json()).instance.leaseInfo.registrationTimestamp
  const [list, first] = [await listOf(registry, 'order'), await registeredMs()]
  const child = spawn('node', ['test/spring-cloud/dying-provider.mjs', eureka.url])
  onTestFinished(() => void child.kill('SIGKILL'))
  await once(child.stdout, 'data')
  await expect.poll(list, SLOW).toHaveLength(2)
  child.kill('SIGSTOP')
  await expect.poll(list, SLOW).toMatchObject([{ id: instance.id }])
  child.kill('SIGCONT')
  await expect.poll(list, SLOW).toHaveLength(2)
  // Heartbeats alone have kept the older lease.
  expect(await registeredMs()).toBe(first)
})
