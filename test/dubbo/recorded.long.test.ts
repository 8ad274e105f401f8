// Exchanges with each version of Dubbo, recorded by java.deep.test.ts.
import { readFileSync } from 'node:fs'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { DUBBO_VERSIONS } from '../../examples/java-interop/peers.js'
import { createDubboClient, createDubboServer, openDubboRegistry } from '../../src/dubbo/index.ts'
import { startServer } from '../../src/testing/index.ts'
import { hasTriple, itCallsJava, JAVA_CALLS, nodeGreeter } from './contract.ts'
import { GREETER, TYPES } from './greeter.mjs'
import {
  byApplicationOnly,
  classicTape,
  exchange,
  recordingOf,
  tripleTape,
  writeZnodes,
} from './recording.ts'

it.each(['guide', 'zh-CN/guide'])('the %s lists the versions and directions that are tested', (folder) => {
  const rows = readFileSync(`docs/${folder}/java.md`, 'utf8').match(/^\| Dubbo \| .*/gm)
  const listed = rows.map((row) =>
    row
      .split('|')
      .slice(2, 5)
      .map((cell) => cell.match(/\d+\.\d+\.\d+|\w+:\/\//g)),
  )
  expect(listed).toEqual(
    Object.keys(DUBBO_VERSIONS).map((version) =>
      hasTriple(version) ? [[version], ['tri://', 'dubbo://'], ['tri://']] : [[version], ['dubbo://'], null],
    ),
  )
})

describe.each(Object.keys(DUBBO_VERSIONS))('Dubbo %s', (version) => {
  const recording = JSON.parse(readFileSync(recordingOf(version), 'utf8'))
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
    itCallsJava(version, () => client)

    if (!hasTriple(version)) return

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

  if (!hasTriple(version)) return

  it('a recorded Java consumer gets the responses that it accepted', async () => {
    const server = kept(await createDubboServer(TYPES))
    await server.provide(GREETER, nodeGreeter('node'), { group: 'node', version: '2.0' })
    expect(recording.fromJava.length).toBeGreaterThan(JAVA_CALLS.length)
    for (const { request, response } of recording.fromJava)
      expect(await exchange(server.address.port, request.headers, request.body)).toEqual(response)
  })
})
