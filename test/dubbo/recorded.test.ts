// Exchanges with Dubbo 3.3.4, recorded by java.deep.test.ts.
import { readFileSync } from 'node:fs'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { createDubboClient, createDubboServer, openDubboRegistry } from '../../src/dubbo/index.ts'
import { startServer } from '../../src/testing/index.ts'
import { itCallsJava, JAVA_CALLS, nodeGreeter } from './contract.ts'
import { GREETER, TYPES } from './greeter.mjs'
import { byApplicationOnly, classicTape, exchange, RECORDING, tripleTape, writeZnodes } from './recording.ts'

const recording = JSON.parse(readFileSync(RECORDING, 'utf8'))
const opened = []
const kept = (resource) => opened[opened.push(resource) - 1]
let [client, ports] = []

async function registryWith(znodes) {
  const { url } = kept(await startServer({ only: ['coordination'], tickMs: 2_000 }))
  await writeZnodes(url, znodes, ports)
  return kept(await openDubboRegistry(url))
}

beforeAll(async () => {
  ports = {
    [recording.triplePort]: kept(await tripleTape(recording.triple)).port,
    [recording.dubboPort]: kept(await classicTape(recording.classic)).port,
  }
  client = kept(
    createDubboClient({ registry: await registryWith(recording.znodes), timeoutMs: 60_000, ...TYPES }),
  )
})

afterAll(async () => {
  for (const resource of opened.reverse()) await resource.close()
})

describe('a recorded Java provider', () => {
  itCallsJava(() => client)

  it('is found by application, through its metadata service', async () => {
    const registry = await registryWith(byApplicationOnly(recording.znodes))
    expect(await registry.services()).toEqual([GREETER])
    const { instances } = await registry.watch(GREETER).ready()
    expect(instances.map(({ group, version, port }) => [group, version, port]).sort()).toEqual([
      ['blue', '0.0.0-2.0', recording.triplePort],
      ['classic', '1.0.0', recording.dubboPort],
      ['default', '0.0.0', recording.triplePort],
    ])
  })
})

it('a recorded Java consumer gets the responses that it accepted', async () => {
  const server = kept(await createDubboServer(TYPES))
  await server.provide(GREETER, nodeGreeter('node'), { group: 'node', version: '2.0' })
  expect(recording.fromJava.length).toBeGreaterThan(JAVA_CALLS.length)
  for (const { request, response } of recording.fromJava)
    expect(await exchange(server.address.port, request.headers, request.body)).toEqual(response)
})
