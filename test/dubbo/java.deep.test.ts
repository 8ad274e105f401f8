// Real peers of each Dubbo version, with a fenbu server as its ZooKeeper. FENBU_RECORD=1 rewrites the recordings of the quick tests.
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { DUBBO_VERSIONS, LOOPBACK, startDubboPeer } from '../../examples/java-interop/peers.js'
import {
  createDubboClient,
  createDubboServer,
  JavaException,
  openDubboRegistry,
} from '../../src/dubbo/index.ts'
import { currentCall } from '../../src/rpc/index.ts'
import { startServer } from '../../src/testing/index.ts'
import { freePort } from '../free-port.ts'
import { CLASSIC, hasTriple, itCallsJava, JAVA_CALLS, nodeGreeter } from './contract.ts'
import { GREETER, TYPES } from './greeter.mjs'
import {
  byApplicationOnly,
  classicTape,
  readZnodes,
  recordingOf,
  tripleTape,
  writeZnodes,
} from './recording.ts'

describe.each(Object.keys(DUBBO_VERSIONS))('Dubbo %s', (version) => {
  const opened = []
  const kept = (resource) => opened[opened.push(resource) - 1]
  const recording = { znodes: {}, triple: [], classic: [], fromJava: [] }
  let [server, java, client, tapedClient, tapePorts] = []

  const registryAt = async (url, options = {}) =>
    kept(await openDubboRegistry(url, { cacheFolder: false, ...options }))
  const clientAt = async (url, options = {}) =>
    kept(createDubboClient({ registry: await registryAt(url), timeoutMs: 30_000, ...TYPES, ...options }))
  const newServer = async () => kept(await startServer({ only: ['coordination'], tickMs: 2_000 }))

  beforeAll(async () => {
    server = await newServer()
    java = await startDubboPeer(`127.0.0.1:${server.port}`, { version })
    client = await clientAt(server.url)
    recording.znodes = await readZnodes(server.url, [
      `/dubbo/${GREETER}/providers`,
      ...(hasTriple(version) ? ['/dubbo/mapping', '/services'] : []),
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
    if (process.env.FENBU_RECORD)
      writeFileSync(recordingOf(version), `${JSON.stringify(recording, null, 2)}\n`)
  }, 60_000)

  describe('fenbu calls Java', { timeout: 60_000 }, () => {
    itCallsJava(version, () => client)
    describe('through the recorder', () => itCallsJava(version, () => tapedClient))

    it.each([{}, CLASSIC])('keeps its deadline, and sends long text, in %o', async (options) => {
      const greeter = client.service(GREETER, options)
      const text = `a${'😀'.repeat(50_000)}`
      expect((await greeter.repeat(text, 2)) === text + text).toBe(true)
      await expect(greeter.with({ timeoutMs: 300 }).sleep(5_000)).rejects.toMatchObject({
        code: 'RPC_DEADLINE_EXCEEDED',
      })
      expect(await greeter.repeat('a', 2)).toBe('aa')
    })

    it.each([{}, CLASSIC])(
      'fails only the call that is too large for either side, in %o',
      async (options) => {
        const greeter = client.service(GREETER, options)
        const generous = (await clientAt(server.url, { maxFrameBytes: 16_000_000 })).service(GREETER, options)
        const others = [greeter, generous].map((one) => one.repeat('x', 1).then(() => one.sleep(3_000)))
        const tooLarge = { code: 'RPC_PAYLOAD_TOO_LARGE' }
        await expect(greeter.repeat('x', 5_000_000)).rejects.toMatchObject(tooLarge)
        if (options === CLASSIC) {
          await expect(generous.repeat('x', 9_000_000)).rejects.toMatchObject(tooLarge)
          await expect(generous.hello('x'.repeat(9_000_000))).rejects.toMatchObject(tooLarge)
        }
        expect(await Promise.all(others)).toEqual([null, null])
      },
    )

    it.each([{}, CLASSIC])('sends subclasses of collections in %o', async (options) => {
      const [page, result] = ['demo.Containers$Page<Long>', 'demo.Containers$Result']
      const interfaces = {
        [GREETER]: { describeContainers: `String describeContainers(${page}, ${result}, demo.Containers)` },
      }
      const fields = {
        page,
        result,
        stack: 'Stack<Long>',
        heap: 'PriorityQueue<Long>',
        set: 'java.util.concurrent.CopyOnWriteArraySet<Long>',
        queue: 'java.util.concurrent.LinkedBlockingQueue<Long>',
        sorted: 'java.util.concurrent.ConcurrentNavigableMap<String, Long>',
        prices: 'List<Double>',
      }
      const greeterWith = async (classes) =>
        (await clientAt(server.url, { interfaces, classes })).service(GREETER, options)
      const map = new Map([['code', 3]])
      const others = {
        page: [1],
        result: map,
        stack: [1],
        heap: [1],
        set: new Set([1]),
        queue: [1],
        sorted: map,
        prices: [9.5, 10],
      }
      expect(
        await (await greeterWith({ 'demo.Containers': fields })).describeContainers([2], map, others),
      ).toBe(
        'Page(Long:2) Result(Integer:3) Page(Long:1) Result(Integer:3) Stack(Long:1) PriorityQueue(Long:1) ' +
          'CopyOnWriteArraySet(Long:1) LinkedBlockingQueue(Long:1) ConcurrentSkipListMap(Long:3) ArrayList(Double:9.5,Double:10.0)',
      )
    })

    it.each([{}, CLASSIC])(
      'sends a whole number in a list as a double only if that is declared, in %o',
      async (options) => {
        const sentAs = async (type) => {
          const interfaces = { [GREETER]: { describePrices: `String describePrices(${type})` } }
          return await (await clientAt(server.url, { interfaces }))
            .service(GREETER, options)
            .describePrices([9.5, 10])
        }
        expect(await sentAs('List<Double>')).toBe('ArrayList(Double:9.5,Double:10.0)')
        expect(await sentAs('List')).toBe('ArrayList(Double:9.5,Integer:10)')
      },
    )

    it('receives many large results at once', async () => {
      const calls = Array.from({ length: 12 }, () => client.service(GREETER).repeat('x', 1_000_000))
      expect((await Promise.all(calls)).map(({ length }) => length)).toEqual(Array(12).fill(1_000_000))
    })

    if (hasTriple(version))
      it('finds a provider that has registered only by application', async () => {
        const { url } = await newServer()
        await writeZnodes(url, byApplicationOnly(recording.znodes), tapePorts)
        const own = await clientAt(url)
        expect(await own.service(GREETER, { group: 'blue', version: '2.0' }).hello('x')).toBe('blue greets x')
        expect(await own.service(GREETER, CLASSIC).hello('x')).toBe('classic greets x')
      })

    it('lists and calls it from the command line', async () => {
      const fenbu = async (...args) =>
        (
          await promisify(execFile)('node', [
            'dist/cli/main.js',
            ...args,
            '--dubbo',
            '--registry',
            server.url,
          ])
        ).stdout
      expect(await fenbu('services')).toMatch(/demo\.Greeter\t.*\t1\.0\.0\tclassic/)
      const add = ['add', '2', '"9007199254740993"', '--signature', 'long add(int, long)']
      expect(await fenbu('call', GREETER, ...add, '--group', 'classic')).toBe('"9007199254740995"\n')
    })
  })

  describe('with a registry group, tokens and tags', { timeout: 120_000 }, () => {
    let [url, gray] = []
    beforeAll(async () => {
      url = `${server.url}?group=test`
      gray = await startDubboPeer(`127.0.0.1:${server.port}`, {
        version,
        group: 'test',
        token: true,
        tag: 'gray',
      })
    }, 300_000)
    afterAll(() => gray?.kill())

    async function expectGrayLane(at) {
      const own = await clientAt(at)
      for (const options of [{}, CLASSIC]) {
        const greeter = own.service(GREETER, options)
        expect(await greeter.with({ tag: 'gray' }).lane()).toBe('gray')
        await expect(greeter.lane()).rejects.toMatchObject({ code: 'RPC_NO_INSTANCE' })
      }
    }

    it('fenbu calls Java', () => expectGrayLane(url))

    it('Java refuses a wrong token, which the error does not show', async () => {
      const znodes = Object.entries(await readZnodes(server.url, [`/test/${GREETER}/providers`]))
      const other = await newServer()
      await writeZnodes(
        other.url,
        Object.fromEntries(znodes.map(([path]) => [path.replace('token%3D', '$&s3cret'), ''])),
      )
      const own = await clientAt(`${other.url}?group=test`)
      // Dubbo 3.2 does not answer such a call over Triple.
      for (const options of version.startsWith('3.2') ? [CLASSIC] : [{}, CLASSIC])
        await expect(own.service(GREETER, options).with({ tag: 'gray' }).lane()).rejects.toThrow(
          /^(?!.*s3cret).*token/s,
        )
    })

    if (!hasTriple(version)) return

    it('fenbu calls Java by application', async () => {
      const other = await newServer()
      await writeZnodes(other.url, await readZnodes(server.url, ['/test/mapping', '/test/java-peer']))
      await expectGrayLane(`${other.url}?group=test`)
    })

    it.each([
      ['by-interface', {}],
      ['by-application', { app: 'node-gray' }],
    ])('Java calls fenbu %s, and the nested call to Java stays in the lane', async (group, options) => {
      const behind = (await clientAt(url)).service(GREETER, CLASSIC)
      const registry = await registryAt(url, options)
      for (const tag of ['gray', undefined]) {
        const provider = kept(await createDubboServer({ advertiseHost: LOOPBACK, registry, token: true }))
        const lane = async () =>
          `${tag ?? 'main'} ${tag ? await behind.lane() : currentCall().metadata['dubbo.tag']}`
        await provider.provide(GREETER, { lane }, { group, metadata: tag && { tag } })
      }
      // Java learns of a new application some time after its registration.
      await expect
        .poll(() => gray.ask(`lane ${group} gray`), { timeout: 40_000, interval: 500 })
        .toBe('gray gray')
      await expect
        .poll(() => gray.ask(`lane ${group} blue`), { timeout: 40_000, interval: 500 })
        .toBe('main blue')
      for (let round = 0; round < 5; round++) {
        expect(await gray.ask(`lane ${group} gray`)).toBe('gray gray')
        expect(await gray.ask(`lane ${group} blue`)).toBe('main blue')
      }
    })
  })

  if (hasTriple(version))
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
        expect(await java.ask('cycle node:2.0')).toMatch(/^threw .*RpcException.*UNIMPLEMENTED/)
      })

      it('and gets the causes of an exception', async () => {
        const provider = kept(
          await createDubboServer({
            advertiseHost: LOOPBACK,
            registry: await registryAt(server.url),
            ...TYPES,
          }),
        )
        const fail = (javaClass) => {
          const cause = new JavaException(javaClass, 'sold out', { cause: new Error('secret') })
          throw new JavaException('java.lang.IllegalStateException', 'not bought', { cause })
        }
        await provider.provide(GREETER, { fail }, { group: 'causes' })
        const chain = (javaClass) =>
          `[java.lang.IllegalStateException: not bought, ${javaClass}: sold out, java.lang.RuntimeException: RPC_INTERNAL: the provider does not disclose this cause]`
        for (const [sent, read] of [
          ['java.lang.NullPointerException', 'java.lang.NullPointerException'],
          ['java.io.IOException', 'java.lang.RuntimeException: java.io.IOException'],
        ])
          expect(await java.ask(`causes causes ${sent}`)).toBe(chain(read))
      })

      it('with an argument that exceeds the default window of HTTP/2, and with one that is too large', async () => {
        const registry = await registryAt(server.url)
        const provider = kept(await createDubboServer({ advertiseHost: LOOPBACK, registry, ...TYPES }))
        await provider.provide(GREETER, nodeGreeter('node'), { group: 'long' })
        expect(await java.ask('long long 3000000')).toBe('3000000')
        expect(await java.ask('long long 5000000')).toMatch(/^threw .*RESOURCE_EXHAUSTED/)
        expect(await java.ask('long long 100000')).toBe('100000')
      })

      it('by application, and gets the code of a handler error', async () => {
        const registry = await registryAt(server.url, { app: 'node-app' })
        const provider = kept(
          await createDubboServer({ advertiseHost: LOOPBACK, registry, onHandlerFailure() {}, ...TYPES }),
        )
        const fail = () => JSON.parse('secret')
        await provider.provide(GREETER, { ...nodeGreeter('app'), fail }, { group: 'by-application' })
        // Java learns of a new application some time after its registration.
        await expect
          .poll(() => java.ask('hello by-application x'), { timeout: 40_000, interval: 500 })
          .toBe('app greets x')
        expect(await java.ask('fail by-application x')).toMatch(
          /^threw java.lang.RuntimeException: RPC_INTERNAL: /,
        )
      })

      it('and moves to another provider when one is killed', async () => {
        const provider = kept(
          await createDubboServer({
            advertiseHost: LOOPBACK,
            registry: await registryAt(server.url),
            ...TYPES,
          }),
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

  it('names a full thread pool', { timeout: 120_000 }, async () => {
    const { url, port } = await newServer()
    const small = await startDubboPeer(`127.0.0.1:${port}`, { version, threads: 2 })
    kept({ close: small.kill })
    const own = await clientAt(url)
    for (const options of hasTriple(version) ? [{}, CLASSIC] : [CLASSIC]) {
      const calls = Array.from({ length: 8 }, () => own.service(GREETER, options).sleep(2_000))
      const failures = (await Promise.allSettled(calls)).filter(({ status }) => status === 'rejected')
      // Over Triple, Dubbo 3.2 can also leave such a call unanswered.
      const mayBeSilent = version.startsWith('3.2') && options !== CLASSIC
      const refused = failures.filter(({ reason }) => !mayBeSilent || reason.code !== 'RPC_DEADLINE_EXCEEDED')
      expect(refused.length).toBeGreaterThan(0)
      for (const { reason } of refused) expect(reason.message).toMatch(/thread ?pool/i)
    }
    await small.kill()
  })

  it('listens on loopback only', async () => {
    const { stdout } = await promisify(execFile)('ss', ['-Hltnp'])
    const own = stdout.split('\n').filter((line) => line.includes(`pid=${java.pid},`))
    expect(own.length).toBeGreaterThan(0)
    for (const line of own) expect(line.split(/\s+/)[3]).toMatch(/127\.0\.0\.1\]?:\d+$/)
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
})
