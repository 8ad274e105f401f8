// Values that come from the environment, or from an expression such as `isVerbose && console`, are not misread.
import 'reflect-metadata'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect as connectTls } from 'node:tls'
import { inspect } from 'node:util'
import { Injectable, Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { createDubboServer } from '../../src/dubbo/index.ts'
import { govern, rulesFromCode } from '../../src/governance/index.ts'
import { ruleStore } from '../../src/governance/rules/rule-store.ts'
import { connect as connectIds } from '../../src/id/index.ts'
import { type App, connect } from '../../src/index.ts'
import { Consume, FenbuModule } from '../../src/nestjs/index.ts'
import { invalidOption, shown } from '../../src/platform/base/index.ts'
import { checkExposure } from '../../src/platform/host/index.ts'
import { createRpcClient, createRpcServer } from '../../src/rpc/index.ts'
import { createBackup, type FenbuServer, startServer, verifyBackup } from '../../src/server/index.ts'
import { createSpringClient, openSpringRegistry } from '../../src/spring-cloud/index.ts'
import { connect as connectTransactions, openSqlite } from '../../src/transaction/index.ts'

const pem = (name) => readFileSync(new URL(`../platform/host/certificates/${name}`, import.meta.url), 'utf8')
const SERVER = { cert: pem('server.crt'), key: pem('server.key'), ca: pem('ca.crt') }
const CLIENT = { cert: pem('client.crt'), key: pem('client.key') }
const TEMPORARY = { temporary: true, port: 0 }

let shared: FenbuServer
beforeAll(async () => {
  shared = await startServer(TEMPORARY)
})
afterAll(() => shared.close())

function closing(handle) {
  onTestFinished(() => handle.close())
  return handle
}

function temporaryFile() {
  const folder = mkdtempSync(join(tmpdir(), 'fenbu-settings-'))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  return join(folder, 'file')
}

const openApp = async (options) => closing(await connect(shared.url, options))

async function openNest(imports, providers = []) {
  class Root {}
  Module({ imports, providers })(Root)
  return closing(await NestFactory.createApplicationContext(Root, { logger: false, abortOnError: false }))
}

describe('requireClientCertificate', () => {
  /** Each opens a listener, and returns its port. */
  const LISTENERS = {
    RPC: async (tls) => closing(await createRpcServer({ tls })).address.port,
    HTTP: async (tls) => closing(await createRpcServer({ http: { tls } })).httpAddress.port,
    server: async (tls) => closing(await startServer({ ...TEMPORARY, only: ['coordination'], tls })).port,
  }

  /** With TLS 1.2, a server refuses a client before the client's handshake ends. */
  function isAdmitted(port, identity = {}) {
    return new Promise((resolve) => {
      const socket = connectTls({
        host: '127.0.0.1',
        port,
        ca: SERVER.ca,
        maxVersion: 'TLSv1.2',
        ...identity,
      })
      socket.on('error', () => resolve(false))
      socket.on('secureConnect', () => {
        socket.destroy()
        resolve(true)
      })
    })
  }

  const NOT_BOOLEAN = ['true', '1', 1, 'yes', 'false', '', 0, null]
  const refusal = { code: 'OPTION_INVALID', message: expect.stringContaining('requireClientCertificate') }

  describe.each(Object.entries(LISTENERS))('of the %s listener', (_name, listen) => {
    it.each([true, false])('decides whether a client needs a certificate: %j', async (value) => {
      const port = await listen({ ...SERVER, requireClientCertificate: value })
      expect([await isAdmitted(port), await isAdmitted(port, CLIENT)]).toEqual([!value, true])
    })

    it.each(NOT_BOOLEAN)('is refused if it is %j', async (value) => {
      await expect(listen({ ...SERVER, requireClientCertificate: value })).rejects.toMatchObject(refusal)
    })
  })

  it('allows an address beyond loopback only if it is true', () => {
    const check = (value) => checkExposure('0.0.0.0', { tls: { ...SERVER, requireClientCertificate: value } })
    check(true)
    expect(() => check(false)).toThrow('refusing to listen')
    for (const value of NOT_BOOLEAN) expect(() => check(value)).toThrow(expect.objectContaining(refusal))
  })
})

describe('a misplaced password', () => {
  const PASSWORD = 'Zq7xWk9y'
  const DATABASE_URL = `postgres://shop:${PASSWORD}@127.0.0.1:1/shop`

  it.each([
    [DATABASE_URL, 'postgres://***'],
    [`amqp://shop:a/b?c#d@e ${PASSWORD}@host`, 'amqp://***'],
    [`consul://${PASSWORD}@host`, 'consul://***'],
    [`mysql://shop:${PASSWORD.repeat(300)}@host`, 'mysql://***'],
    [`postgres://host/shop?password=${PASSWORD}&x=1`, 'postgres://host/shop?password=***'],
    [`postgres://host/shop?password=a@${PASSWORD}`, 'postgres://***'],
    [`Server=db;Password=a ${PASSWORD};`, 'Server=db;Password=***'],
    [`shop:${PASSWORD}@tcp(db:3306)/shop`, 'shop:***'],
    [`{"password":"${PASSWORD}"}`, '{"password":"***'],
    ['redis://cache:6379/2', 'redis://cache:6379/2'],
  ])('is cut from text %#', (text, kept) => {
    expect(invalidOption('connect', 'mq', text, 'an object').message).toBe(
      `connect: mq is ${JSON.stringify(kept)}; allowed: an object`,
    )
  })

  it.each(['token:42', 'user:ann@shop.example', 'region=eu'])('is not suspected in the name %s', (name) => {
    expect(shown(name)).toBe(`"${name}"`)
  })

  const nestRoot = (options) => FenbuModule.forRoot({ url: shared.url, ...options })

  it.each(
    Object.entries({
      'an object': () => openApp({ limits: DATABASE_URL }),
      'all options': () => connectTransactions(DATABASE_URL),
      'ids, without its scheme': () => connect({ ids: `shop:${PASSWORD}@tcp(db:3306)/shop` }),
      'a number': () => createRpcServer({ port: DATABASE_URL }),
      'a boolean': () => openApp({ requireMq: DATABASE_URL }),
      'a function': () => createRpcServer({ authorize: DATABASE_URL }),
      'the name of an option': () => openApp({ [DATABASE_URL]: true }),
      'a number, as a URL object': () => openApp({ timeoutMs: new URL(DATABASE_URL) }),
      'credentials, as the bare password': async () =>
        createRpcClient({ registry: (await openApp()).registry, credentials: PASSWORD }),
      'the version of the rules': async () =>
        ruleStore((await openApp()).coordination).set(
          { format: 1, rules: [] },
          { expectedVersion: DATABASE_URL },
        ),
      'the client of workflows': () => openNest([nestRoot({ workflows: { client: DATABASE_URL } })]),
      'the client of an inbox': () =>
        openNest([nestRoot(), FenbuModule.forFeature({ inbox: { client: DATABASE_URL } })]),
    }),
  )('is not shown in the place of %s', async (_place, call) => {
    const error = await call().catch((thrown) => thrown)
    expect(error.name).toBe('FenbuError')
    expect(inspect(error, { depth: 10 })).not.toContain(PASSWORD)
  })
})

describe('an empty option', () => {
  const EMPTY = [null, false, '']

  async function provide(opening) {
    const handle = closing(await opening)
    await handle.provide('stock', { count: () => 1 })
  }

  async function consume(options) {
    class Worker {
      run() {}
    }
    Consume('jobs', options)(
      Worker.prototype,
      'run',
      Object.getOwnPropertyDescriptor(Worker.prototype, 'run'),
    )
    Injectable()(Worker)
    await openNest([FenbuModule.forRoot({ url: shared.url })], [Worker])
  }

  async function backUp(options) {
    const file = temporaryFile()
    await createBackup(file, { servers: [`127.0.0.1:${shared.port}`], ...options })
    return file
  }

  /** The values that count as unset, and a function that opens and uses a handle. The end of the test closes it. */
  const PLACES = {
    'logger of connect': [EMPTY, (logger) => openApp({ logger })],
    'provide.metrics of connect': [
      EMPTY,
      (metrics) => provide(connect(shared.url, { provide: { metrics } })),
    ],
    'http of an RPC server': [EMPTY, (http) => provide(createRpcServer({ http }))],
    'http.tls of an RPC server': [[null], (tls) => provide(createRpcServer({ http: { tls } }))],
    'rules of an RPC server': [[null], (rules) => provide(createRpcServer({ rules }))],
    'rules of a Dubbo server': [[null], (rules) => provide(createDubboServer({ rules, drainDelayMs: 0 }))],
    'retry and hedge of govern': [
      EMPTY,
      (empty) => {
        const failure = new Error('sold out')
        const running = govern({ retry: empty, hedge: empty }).run(() => Promise.reject(failure))
        return expect(running).rejects.toBe(failure)
      },
    ],
    'the options of a rule store': [
      EMPTY,
      async (empty) =>
        ruleStore((await openApp()).coordination, { root: 'empty', wallMs: empty }).set(
          { format: 1, rules: [] },
          empty,
        ),
    ],
    'driver of openSqlite': [
      EMPTY,
      async (driver) => (await openSqlite(`sqlite:${temporaryFile()}`, { driver })).close(),
    ],
    'mq.virtualHosts and signal of a server': [
      [false],
      async (empty) =>
        closing(await startServer({ ...TEMPORARY, mq: { virtualHosts: empty } }, { signal: empty })),
    ],
    'onProgress and signal of backups': [
      [false],
      async (empty) =>
        verifyBackup(await backUp({ onProgress: empty }), {
          onProgress: empty,
          signal: empty,
          checksumsOnly: true,
        }),
    ],
    'the lists of FenbuModule': [
      EMPTY,
      (empty) =>
        openNest([
          FenbuModule.forRootAsync({
            imports: empty,
            inject: empty,
            useFactory: () => ({ url: shared.url, logger: empty }),
          }),
          FenbuModule.forFeature({ services: empty, queues: empty, topics: empty, steps: empty }),
        ]),
    ],
    'the options of @Consume': [EMPTY, consume],
  }

  describe.each(Object.entries(PLACES))('as %s', (_place, [values, use]) => {
    it.each(values.map((value) => [value]))('counts as unset if it is %j', async (value) => {
      await expect(use(value).then(() => 'used')).resolves.toBe('used')
    })
  })

  it.each(EMPTY.map((value) => [value]))(
    'as tls makes reloadTls report that there is no TLS: %j',
    async (tls) => {
      const server = closing(await createRpcServer({ tls }))
      await expect(server.reloadTls(SERVER)).rejects.toMatchObject({ code: 'OPTION_INVALID' })
    },
  )

  it.each(EMPTY.map((value) => [value]))('as ids is refused with a typed error: %j', async (ids) => {
    await expect(connect({ lock: shared.url, ids }).then(closing)).rejects.toMatchObject({
      name: 'FenbuError',
    })
  })

  it("as provide.rules leaves the provider under the application's rules", async () => {
    const limit = { type: 'sliding-window', permits: 1, windowMs: 60_000 }
    const rules = rulesFromCode({ format: 1, rules: [{ side: 'provider', service: 'limited', limit }] })
    const app = await openApp({ governance: { rules }, provide: { rules: null } })
    await app.provide('limited', { count: () => 1 })

    const service = app.service('limited', { retries: 0 })
    const results = await Promise.allSettled([service.count(), service.count(), service.count()])
    expect(results.map(({ reason }) => reason?.code)).toContain('GOVERNANCE_LIMITED')
  })
})

describe('a Set in the place of options', () => {
  let app: App
  beforeAll(async () => {
    app = await connect(shared.url)
  })
  afterAll(() => app.close())

  function consumerWith(options) {
    class Jobs {
      handle() {}
    }
    Injectable()(Jobs)
    Consume('jobs', options)(
      Jobs.prototype,
      'handle',
      Object.getOwnPropertyDescriptor(Jobs.prototype, 'handle'),
    )
    return openNest([FenbuModule.forRoot({ url: shared.url })], [Jobs])
  }

  it.each(
    Object.entries({
      connect: (set) => openApp(set),
      startServer: (set) => startServer(set),
      queue: (set) => app.queue('q', set),
      topic: (set) => app.topic('t', set),
      send: (set) => app.queue('q').send(1, set),
      headers: (set) => app.queue('q').send(1, { headers: set }),
      consume: (set) => app.queue('q').consume(() => {}, set),
      subscribe: (set) => app.topic('t').subscribe('s', () => {}, set),
      dropDead: (set) => app.queue('q').dropDead(set),
      replayDead: (set) => app.queue('q').replayDead(set),
      'channel.get': async (set) => (await app.mq.channel()).get('q', set),
      lock: (set) => app.lock('l', set),
      ids: (set) => connectIds(shared.url, set),
      'the layout of ids': (layout) => app.ids('layout', { layout }),
      ...Object.fromEntries(
        ['provide', 'consume', 'mq', 'registry', 'limits'].map((name) => [
          `${name} of connect`,
          (set) => connect(shared.url, { [name]: set }),
        ]),
      ),
      ...Object.fromEntries(
        ['http', 'tls', 'compression'].map((name) => [
          `provide.${name} of connect`,
          async (set) =>
            closing(await connect(shared.url, { provide: { [name]: set } })).provide('s', { a() {} }),
        ]),
      ),
      'the metadata of a service': (metadata) => app.provide('metadata', { a() {} }, { metadata }),
      'the metadata of a registration': (metadata) =>
        app.registry.register({ service: 's', host: '127.0.0.1', port: 2, metadata }),
      definitions: (definitions) => startServer({ temporary: true, port: 0, definitions }),
      'the permissions of a user': (permissions) =>
        startServer({ temporary: true, port: 0, mq: { users: [{ name: 'a', password: 'b', permissions }] } }),
      sessions: (set) => app.sessions(set),
      'a znode': (set) => app.coordination.delete('/a', set),
      'a registration': async (set) =>
        (await app.registry.register({ service: 's', host: '127.0.0.1', port: 1 })).update(
          { weight: 2 },
          set,
        ),
      'an RPC server': (set) => createRpcServer(set),
      'a service': (set) => app.service('s', set),
      'a Spring service': (set) => closing(createSpringClient({ registry: app.registry })).service('s', set),
      'a Spring registry': (set) => openSpringRegistry('eureka://127.0.0.1:1', set),
      govern: (set) => govern(set),
      'new rules': (set) => ruleStore(app.coordination).set({ format: 1, rules: [] }, set),
      'ready of rules': (set) => rulesFromCode({ format: 1, rules: [] }).ready(set),
      transactions: (set) => connectTransactions(set),
      forRoot: (set) => openNest([FenbuModule.forRoot(set)]),
      'a decorator': consumerWith,
      'the factory of a decorator': (set) => consumerWith({ useFactory: () => set }),
    }),
  )('is refused by %s', async (_place, call) => {
    await expect(async () => await call(new Set(['a']))).rejects.toMatchObject({
      code: 'OPTION_INVALID',
      message: expect.stringContaining('an instance of Set'),
    })
  })
})
