// A real Dubbo peer, with a fenbu server as its ZooKeeper. FENBU_RECORD=1 rewrites the recording of the quick tests.
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { LOOPBACK, startDubboPeer } from '../../examples/java-interop/peers.js'
import { createDubboClient, createDubboServer, openDubboRegistry } from '../../src/dubbo/index.ts'
import { startServer } from '../../src/testing/index.ts'
import { freePort } from '../free-port.ts'
import { CLASSIC, itCallsJava, JAVA_CALLS, nodeGreeter } from './contract.ts'
import { GREETER, TYPES } from './greeter.mjs'
import {
  byApplicationOnly,
  classicTape,
  RECORDING,
  readZnodes,
  tripleTape,
  writeZnodes,
} from './recording.ts'

const opened = []
const kept = (resource) => opened[opened.push(resource) - 1]
const recording = { znodes: {}, triple: [], classic: [], fromJava: [] }
let [server, java, client, tapedClient, tapePorts] = []

const registryAt = async (url, options = {}) =>
  kept(await openDubboRegistry(url, { cacheFolder: false, ...options }))
const clientAt = async (url) =>
  kept(createDubboClient({ registry: await registryAt(url), timeoutMs: 30_000, ...TYPES }))
const newServer = async () => kept(await startServer({ only: ['coordination'], tickMs: 2_000 }))

beforeAll(async () => {
  server = await newServer()
  java = await startDubboPeer(`127.0.0.1:${server.port}`)
  client = await clientAt(server.url)
  recording.znodes = await readZnodes(server.url, [
    `/dubbo/${GREETER}/providers`,
    '/dubbo/mapping',
    '/services',
  ])
  Object.assign(recording, { triplePort: java.triplePort, dubboPort: java.dubboPort })
  tapePorts = {
    [java.triplePort]: kept(await tripleTape(recording.triple, java.triplePort)).port,
    [java.dubboPort]: kept(await classicTape(recording.classic, java.dubboPort)).port,
  }
  const taped = await newServer()
  await writeZnodes(taped.url, recording.znodes, tapePorts)
  tapedClient = await clientAt(taped.url)
}, 600_000)

afterAll(async () => {
  await java?.kill()
  for (const resource of opened.reverse()) await resource.close()
  if (process.env.FENBU_RECORD) writeFileSync(RECORDING, `${JSON.stringify(recording, null, 2)}\n`)
}, 60_000)

describe('fenbu calls Java', { timeout: 60_000 }, () => {
  itCallsJava(() => client)
  describe('through the recorder', () => itCallsJava(() => tapedClient))

  it.each([{}, CLASSIC])('keeps its deadline, and sends long text, in %o', async (options) => {
    const greeter = client.service(GREETER, options)
    const text = `a${'😀'.repeat(50_000)}`
    expect((await greeter.repeat(text, 2)) === text + text).toBe(true)
    await expect(greeter.with({ timeoutMs: 300 }).sleep(5_000)).rejects.toMatchObject({
      code: 'RPC_DEADLINE_EXCEEDED',
    })
    expect(await greeter.repeat('a', 2)).toBe('aa')
  })

  it('finds a provider that has registered only by application', async () => {
    const { url } = await newServer()
    await writeZnodes(url, byApplicationOnly(recording.znodes), tapePorts)
    const own = await clientAt(url)
    expect(await own.service(GREETER, { group: 'blue', version: '2.0' }).hello('x')).toBe('blue greets x')
    expect(await own.service(GREETER, CLASSIC).hello('x')).toBe('classic greets x')
  })

  it('lists and calls it from the command line', async () => {
    const fenbu = async (...args) =>
      (await promisify(execFile)('node', ['dist/cli/main.js', ...args, '--dubbo', '--registry', server.url]))
        .stdout
    expect(await fenbu('services')).toMatch(/demo\.Greeter\t.*\t1\.0\.0\tclassic/)
    const add = ['add', '2', '"9007199254740993"', '--signature', 'long add(int, long)']
    expect(await fenbu('call', GREETER, ...add, '--group', 'classic')).toBe('"9007199254740995"\n')
  })
})

describe('Java calls fenbu', { timeout: 120_000 }, () => {
  it('with every mapped type, overloads, attachments and exceptions', async () => {
    const port = await freePort()
    const tape = kept(await tripleTape(recording.fromJava, port))
    const registry = await registryAt(server.url)
    const provider = kept(
      await createDubboServer({
        advertiseHost: LOOPBACK,
        registry,
        port,
        advertisePort: tape.port,
        ...TYPES,
      }),
    )
    await provider.provide(GREETER, nodeGreeter('node'), { group: 'node', version: '2.0' })
    for (const [command, answer] of JAVA_CALLS) expect(await java.ask(command), command).toBe(answer)
    expect(await java.ask('unmappable node:2.0 x')).toMatch(/^threw .*RpcException.*UNIMPLEMENTED/)
  })

  it('by application, and gets the code of a handler error', async () => {
    const registry = await registryAt(server.url, { app: 'node-app' })
    const provider = kept(
      await createDubboServer({ advertiseHost: LOOPBACK, registry, onHandlerFailure() {}, ...TYPES }),
    )
    const fail = () => JSON.parse('secret')
    await provider.provide(GREETER, { ...nodeGreeter('app'), fail }, { group: 'by-application' })
    expect(await java.ask('hello by-application x')).toBe('app greets x')
    expect(await java.ask('fail by-application x')).toMatch(
      /^threw java.lang.RuntimeException: RPC_INTERNAL: /,
    )
  })

  it('and moves to another provider when one is killed', async () => {
    const provider = kept(
      await createDubboServer({ advertiseHost: LOOPBACK, registry: await registryAt(server.url), ...TYPES }),
    )
    await provider.provide(GREETER, { hello: () => 'surviving' }, { group: 'load' })
    const child = spawn('node', ['test/dubbo/dying-provider.mjs', server.url])
    kept({ close: () => child.kill('SIGKILL') })
    const exit = once(child, 'exit')
    await once(child.stdout, 'data')
    // Dubbo does not retry a Triple call that was cut off, and may send a few more before it sees the connection close.
    expect(await java.ask('load load 400')).toMatch(/^\{dying=19, failed=\d, surviving=3\d\d\}$/)
    expect(await exit).toEqual([null, 'SIGKILL'])
  })
})

it('no idempotent call fails while the Java provider is killed under load', {
  timeout: 120_000,
}, async () => {
  const provider = kept(
    await createDubboServer({ advertiseHost: LOOPBACK, registry: await registryAt(server.url), ...TYPES }),
  )
  await provider.provide(GREETER, nodeGreeter('node'))
  const greeter = (await clientAt(server.url)).service(GREETER, {
    idempotent: ['hello'],
    loadBalance: 'round-robin',
  })
  const counts = { 'java greets x': 0, 'node greets x': 0 }
  let [killing, afterwards] = [undefined, 0]
  const caller = async () => {
    while (afterwards < 300) {
      counts[await greeter.hello('x')]++
      if (counts['java greets x'] >= 100) killing ??= java.kill()
      if (killing) afterwards++
    }
  }
  await Promise.all(Array.from({ length: 16 }, caller))
  await killing
  expect(await greeter.hello('x')).toBe('node greets x')
})
