// Every place where fenbu calls the application's code. `node-24.deep.test.ts` repeats it on Node 24, whose AsyncLocalStorage differs.
import 'reflect-metadata'
import { AsyncLocalStorage } from 'node:async_hooks'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { afterAll, describe, expect, it, onTestFinished } from 'vitest'

const user = new AsyncLocalStorage<string>()

// The first import happens inside a request, so a context that a module captures while it loads is not empty.
const {
  fenbu,
  base,
  cluster,
  coordination,
  dubbo,
  governance,
  host,
  lock,
  nest,
  rpc,
  telemetry,
  testing,
  transaction,
} = await user.run('importer', async () => ({
  fenbu: await import('../../../src/index.ts'),
  base: await import('../../../src/platform/base/index.ts'),
  cluster: await import('../../../src/server/member/cluster-options.ts'),
  coordination: await import('../../../src/coordination/index.ts'),
  dubbo: await import('../../../src/dubbo/index.ts'),
  governance: await import('../../../src/governance/index.ts'),
  host: await import('../../../src/platform/host/index.ts'),
  lock: await import('../../../src/lock/index.ts'),
  nest: await import('../../../src/nestjs/index.ts'),
  rpc: await import('../../../src/rpc/index.ts'),
  telemetry: await import('../../../src/platform/telemetry/index.ts'),
  testing: await import('../../../src/testing/index.ts'),
  transaction: await import('../../../src/transaction/index.ts'),
}))

/** Stands for the application's code: records the user that it sees, enters another, and returns true. */
type Probe = () => true
/** Installs the probe, and returns a request that makes fenbu call it. */
type Place = (probe: Probe, name: string) => Promise<(who: string) => unknown>

const folder = mkdtempSync(join(tmpdir(), 'fenbu-context-'))
const { server, app, left, right } = await user.run('opener', async () => {
  const server = await testing.startServer()
  const left = await transaction.openSqlite(`sqlite:${folder}/left.db`)
  const right = await transaction.openSqlite(`sqlite:${folder}/right.db`)
  for (const file of [left, right]) await file.query('create table note (who text)')
  const app = await fenbu.connect(server.url, {
    consume: { timeoutMs: 60_000 },
    transactions: { log: `sqlite:${folder}/log.db`, databases: { left, right }, topics: ['events'] },
  })
  return { server, app, left, right }
})

afterAll(async () => {
  for (const resource of [app, left, right, server]) await resource.close()
  rmSync(folder, { recursive: true })
})

function kept(resource) {
  onTestFinished(() => resource.close())
  return resource
}

const NO_DATA = new Uint8Array(0)
const fail = () => Promise.reject(new Error('expected'))
const ignore = () => {}
const schemaOf = (probe: Probe) => ({
  '~standard': { version: 1, vendor: 'test', validate: (value) => probe() && { value } },
})

/** Provides the methods on a new server, and returns a proxy that reaches it by the given transport. */
async function serve(transport, service, methods, { provide = {}, consume = {}, options = {} } = {}) {
  const own = kept(
    await fenbu.connect(server.url, {
      provide: { ...(transport === 'HTTP' && { http: { port: 0 } }), ...provide },
      consume: { timeoutMs: 60_000, ...(transport === 'socket' && { server: false }), ...consume },
    }),
  )
  await own.provide(service, methods)
  if (transport !== 'HTTP') return own.service(service, options)
  const url = `http://${own.status.provider?.http}/${service.name ?? service}/run`
  const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '[1]' }
  return { run: async () => (await fetch(url, request)).text() }
}

async function drain(answer) {
  if (answer[Symbol.asyncIterator]) for await (const _ of answer);
  else await answer
}

const providerPlaces = (transport: string): Record<string, Place> => ({
  [`RPC handler, ${transport}`]: async (probe, name) => {
    const service = await serve(transport, name, { run: probe })
    return () => service.run()
  },
  [`RPC handler after an await, ${transport}`]: async (probe, name) => {
    const service = await serve(transport, name, { run: () => Promise.resolve().then(probe) })
    return () => service.run()
  },
  [`RPC stream, ${transport}`]: async (probe, name) => {
    const service = await serve(transport, name, {
      async *run() {
        yield 1
        probe()
      },
    })
    return () => drain(service.run())
  },
  [`RPC validator, ${transport}`]: async (probe, name) => {
    const defined = rpc.defineService(name, { methods: { run: { input: [schemaOf(probe)] } } })
    const service = await serve(transport, defined, { run: ignore })
    return () => service.run(1)
  },
  [`authorize, ${transport}`]: async (probe, name) => {
    const provide = { authorize: probe }
    const service = await serve(transport, name, { run: ignore }, { provide })
    return () => service.run()
  },
  [`provider's interceptor, ${transport}`]: async (probe, name) => {
    const provide = { interceptors: [(_, next) => probe() && next()] }
    const service = await serve(transport, name, { run: ignore }, { provide })
    return () => service.run()
  },
  [`onHandlerFailure, ${transport}`]: async (probe, name) => {
    const service = await serve(transport, name, { run: fail }, { provide: { onHandlerFailure: probe } })
    return () => service.run().catch(ignore)
  },
})

/** Calls a new client each time, because authentication happens once for each connection. */
async function authenticated(name, authenticate, token) {
  const provider = kept(await fenbu.connect(server.url, { provide: { authenticate } }))
  await provider.provide(name, { run: ignore })
  const options = { registry: provider.registry, timeoutMs: 60_000, credentials: { token, plainText: true } }
  return () => kept(rpc.createRpcClient(options)).invoke(name, 'run')
}

async function bootNest(provider) {
  class Root {}
  Module({ imports: [nest.FenbuModule.forRoot({ url: server.url })], providers: [provider] })(Root)
  kept(await NestFactory.createApplicationContext(Root, { logger: false, abortOnError: false }))
}

const IN_AN_EMPTY_CONTEXT: Record<string, Place> = {
  ...providerPlaces('socket'),
  ...providerPlaces('in process'),
  ...providerPlaces('HTTP'),
  'RPC handler that waited for the bulkhead': async (probe, name) => {
    const run = () => Promise.resolve(probe()).then(nextTurn)
    await app.provide(name, { run }, { bulkhead: { maxConcurrent: 1, maxQueued: 8, maxWaitMs: 60_000 } })
    return () => app.invoke(name, 'run')
  },
  'RPC handler with an idempotency key': async (probe, name) => {
    await app.provide(name, { run: probe })
    return (who) => app.service(name).with({ idempotencyKey: who }).run()
  },
  authenticate: (probe, name) => authenticated(name, () => probe() && 'client', 'token'),
  'authenticate, HTTP': async (probe, name) => {
    const provide = { authenticate: () => probe() && 'client' }
    return (await serve('HTTP', name, { run: ignore }, { provide })).run
  },
  'function that returns credentials': (probe, name) =>
    authenticated(
      name,
      () => 'client',
      () => probe() && 'token',
    ),
  principalOf: async (probe, name) => {
    const pem = (file) => readFileSync(new URL(`../host/certificates/${file}`, import.meta.url), 'utf8')
    const tlsOf = (ca, own) => ({ ca: pem(`${ca}.crt`), cert: pem(`${own}.crt`), key: pem(`${own}.key`) })
    const provide = { tls: tlsOf('names-ca', 'server'), principalOf: () => probe() && 'client' }
    const provider = kept(await fenbu.connect(server.url, { provide }))
    await provider.provide(name, { run: ignore })
    const options = { registry: provider.registry, timeoutMs: 60_000, tls: tlsOf('ca', 'many') }
    return () => kept(rpc.createRpcClient(options)).invoke(name, 'run')
  },
  // A cluster reports only after seconds, so this calls the function that the server's parts are given.
  "a cluster's onProblem": async (probe) => {
    const options = { members: ['127.0.0.1:7000'], onProblem: probe }
    return cluster.resolveClusterOptions(options, { host: '127.0.0.1', port: 7000 }, false).onProblem
  },
  'Dubbo provider': async (probe) => {
    const registry = kept(await dubbo.openDubboRegistry(server.url, { coalesceMs: 1, cacheFolder: false }))
    await kept(await dubbo.createDubboServer({ registry })).provide('demo.Context', { run: probe })
    const service = kept(dubbo.createDubboClient({ registry, timeoutMs: 60_000 })).service('demo.Context')
    return () => service.run()
  },
  'NestJS @Provide': async (probe, name) => {
    class Service {
      run = probe
    }
    nest.Provide(name, { methods: ['run'] })(Service)
    await bootNest(Service)
    return () => app.invoke(name, 'run')
  },
  'NestJS @Consume': async (probe, name) => {
    class Consumer {
      handle() {
        probe()
      }
    }
    nest.Consume(name)(
      Consumer.prototype,
      'handle',
      Object.getOwnPropertyDescriptor(Consumer.prototype, 'handle'),
    )
    await bootNest(Consumer)
    return (who) => app.queue(name).send(who)
  },
  'queue consumer': async (probe, name) => {
    kept(await app.queue(name).consume(probe))
    return (who) => app.queue(name).send(who)
  },
  'consumer of an ordered queue': async (probe, name) => {
    const queue = app.queue(name, { ordered: true })
    kept(await queue.consume(probe))
    return (who) => queue.send(who, { key: 'one' })
  },
  'consumer of batches': async (probe, name) => {
    kept(await app.queue(name).consumeBatches(probe, { batchSize: 1, concurrency: 1, prefetch: 8 }))
    return (who) => app.queue(name).send(who)
  },
  'topic subscriber': async (probe, name) => {
    kept(await app.topic(name).subscribe('subscriber', probe))
    return (who) => app.topic(name).publish(who)
  },
  onDead: async (probe, name) => {
    kept(await app.queue(name).consume(fail, { retryDelaysMs: [], onDead: probe }))
    return (who) => app.queue(name).send(who)
  },
  "listener of a message handler's signal": async (probe, name) => async (who) => {
    const own = kept(await fenbu.connect(server.url, { mq: { drainTimeoutMs: 1 } }))
    const queue = own.queue(`${name}-${who}`)
    let onStart = ignore
    const started = new Promise((resolve) => (onStart = resolve))
    const consumer = await queue.consume((_, { signal }) => {
      onStart()
      return new Promise((resolve) => signal.addEventListener('abort', () => resolve(probe())))
    })
    await queue.send(who)
    await started
    await consumer.close()
  },
  'handler of an AMQP channel': async (probe, name) => {
    const channel = kept(await app.mq.channel({ message: probe }))
    await channel.call('queue.declare', { queue: name, durable: true })
    await channel.call('basic.consume', { queue: name, noAck: true })
    return (who) => app.queue(name, { declare: false }).send(who)
  },
  'idempotent handler of outbox events': async (probe) => {
    const handler = app.transactions.idempotent('subscriber', left, async () => probe())
    kept(await app.topic('events').subscribe('subscriber', handler))
    return (who) => app.transaction((tx) => tx.publish(app.topic('events'), who))
  },
  'one-time watch': async (probe, name) => async (who) => {
    await app.coordination.exists(`/${name}-${who}`, { watch: () => probe() })
    await app.coordination.create(`/${name}-${who}`, NO_DATA)
  },
  'persistent watch': async (probe, name) => {
    await app.coordination.create(`/${name}`, NO_DATA)
    kept(await app.coordination.watch(`/${name}`, { listener: probe }))
    return () => app.coordination.set(`/${name}`, NO_DATA)
  },
  'state listener of a coordination client': async (probe) => async () => {
    const client = await coordination.connect(server.url)
    client.onState((state) => state === 'closed' && probe())
    await client.close()
  },
  'listener of the registry': async (probe, name) => async (who) => {
    const watch = kept(app.registry.watch(`${name}-${who}`))
    const stop = watch.subscribe(({ instances }) => {
      if (instances.length === 0) return
      stop()
      probe()
    })
    await app.provide(`${name}-${who}`, { run: ignore })
  },
  'listener of rules': async (probe) => {
    const rules = kept(governance.rulesFromCode({ format: 1, rules: [] }))
    rules.subscribe(probe)
    return () => rules.set({ format: 1, rules: [] })
  },
  'background task that a request wakes': (probe) => background(probe, (task) => task.wake()),
  'background task that a request schedules': (probe) => background(probe, (task) => task.schedule(0)),
  'logger, for a failed handler': async (probe, name) => {
    const error = (_, { service }) => service === name && probe()
    onTestFinished(telemetry.useLogger({ info: ignore, warn: ignore, error }))
    await app.provide(name, { run: fail })
    return () => app.invoke(name, 'run').catch(ignore)
  },
}

async function background(probe: Probe, start) {
  const reporter = { failed: ignore, recovered: ignore }
  const options = {
    run: async () => void probe(),
    timeoutMs: 60_000,
    backoffMs: 1,
    backoffMsMax: 1,
    reporter,
  }
  return () => start(new base.BackgroundTask(host.nodeTaskWorld, options))
}

const untilAborted = () =>
  new Promise((resolve) => rpc.currentCall().signal.addEventListener('abort', resolve))

const clientPlaces = (transport: string): Record<string, Place> => ({
  [`function argument, ${transport}`]: async (probe, name) => {
    const service = await serve(transport, name, { run: (callback) => callback() })
    return () => service.run(probe)
  },
  [`uploaded stream, ${transport}`]: async (probe, name) => {
    const service = await serve(transport, name, { run: drain })
    async function* upload() {
      yield 1
      probe()
    }
    return () => service.run(upload())
  },
  [`fallback after a timeout, ${transport}`]: async (probe, name) => {
    const options = { timeoutMs: 20, fallback: { type: 'call', call: probe } }
    const service = await serve(transport, name, { run: untilAborted }, { options })
    return () => service.run()
  },
  [`client's interceptor, ${transport}`]: async (probe, name) => {
    const consume = { interceptors: [(_, next) => probe() && next()] }
    const service = await serve(transport, name, { run: ignore }, { consume })
    return () => service.run()
  },
  [`client's interceptor after the reply, ${transport}`]: async (probe, name) => {
    const consume = { interceptors: [(_, next) => next().finally(probe)] }
    const service = await serve(transport, name, { run: ignore }, { consume })
    return () => service.run()
  },
  [`onCallTrace, ${transport}`]: async (probe, name) => {
    const service = await serve(transport, name, { run: ignore }, { consume: { onCallTrace: probe } })
    return () => service.run()
  },
  [`schema of an error, ${transport}`]: async (probe, name) => {
    const Sent = rpc.defineError('SHOP_CLOSED', { data: schemaOf(ignore) })
    const errors = [rpc.defineError('SHOP_CLOSED', { data: schemaOf(probe) })]
    const service = await serve(
      transport,
      name,
      { run: () => Promise.reject(Sent('closed', 1)) },
      { options: { errors } },
    )
    return () => service.run().catch(ignore)
  },
})

/** A transaction with one step. With databases its decision goes through the coordinator's shared writer. */
function saga(name, functions, databases, end = async () => {}) {
  const step = app.transactions.step(name, { action: async () => {}, cancel: async () => {}, ...functions })
  const work = async (tx) => {
    await tx.call(step, 1)
    for (const file of databases) await (await tx.use(file)).query("insert into note values ('x')")
    await user.run('function of the transaction', end)
  }
  return () => app.transaction(work).catch((error) => expect(error.message).toBe('expected'))
}

const IN_THE_CALLERS_CONTEXT: Record<string, Place> = {
  ...clientPlaces('socket'),
  ...clientPlaces('in process'),
  "guard's function that waited for the bulkhead": async (probe) => {
    const guard = governance.govern({ bulkhead: { maxConcurrent: 1, maxQueued: 8, maxWaitMs: 60_000 } })
    return () => guard.run(() => Promise.resolve(probe()).then(nextTurn))
  },
  "guard's retry": async (probe) => {
    const guard = governance.govern({ retry: { when: () => true } })
    return () => guard.run(({ attempt }) => (attempt === 1 ? fail() : probe()))
  },
  "guard's hedge": async (probe) => {
    const guard = governance.govern({ hedge: { delayMs: 1 } })
    return () => guard.run(({ attempt }) => (attempt === 1 ? new Promise(ignore) : probe()))
  },
  "guard's fallback": async (probe) => {
    const guard = governance.govern({ timeoutMs: 1, fallback: { type: 'call', call: probe } })
    return () => guard.run(() => new Promise(ignore))
  },
  "guard's listener": async (probe) => {
    const guard = governance.govern({ timeoutMs: 1, on: probe })
    return () => guard.run(() => new Promise(ignore)).catch(ignore)
  },
  'work of a leader': async (probe, name) => () => app.locks.lead(name, async () => probe()),
  'listener of a lost lease': async (probe, name) => async () => {
    const own = kept(await testing.startServer({ only: ['coordination'] }))
    const locks = kept(user.run('opener', () => lock.connect(own.url, { ttlMs: 400 })))
    // On a busy machine so short a lease may be lost while it is acquired.
    let lease = await locks.lock(name).catch(ignore)
    while (!lease?.isHeld())
      lease = await locks.lock(name).catch((error) => expect(error.code).toMatch(/^LOCK_/))
    lease.signal.addEventListener('abort', probe)
    own.faults.pause()
    await once(lease.signal, 'abort')
    own.faults.resume()
  },
  'function of a transaction': async (probe) => () => app.transaction(async () => probe()),
  'action of a step': async (probe, name) => saga(name, { action: probe }, []),
  'confirm of a step': async (probe, name) => saga(name, { confirm: probe }, []),
  'confirm of a step beside two databases': async (probe, name) =>
    saga(name, { confirm: probe }, [left, right]),
  'cancel of a step': async (probe, name) => saga(name, { cancel: probe }, [], fail),
  "session store's userOf": async (probe) => {
    const sessions = kept(await app.sessions({ namespace: 'shop', userOf: () => void probe() }))
    return (who) => sessions.create({ who })
  },
  "session store's callback": async (probe) => {
    const store = kept(await app.sessions({ namespace: 'shop' })).store()
    return () => store.get('a'.repeat(32), probe)
  },
  'loop over the watch of a data set': async (probe, name) => {
    const set = await app.kv(name, { consistency: 'cp' })
    return async (who) => {
      const changes = await set.watch({ prefix: who })
      await set.put(who, 1)
      for await (const _ of changes) return probe()
    }
  },
}

const USERS = ['ann', 'bob', 'eve', 'joe']
let places = 0

/** Makes three concurrent requests and a later one, and returns the users that the probe saw. */
async function usersSeenAt(place: Place): Promise<string[]> {
  const seen: string[] = []
  const probe = () => {
    seen.push(user.getStore() ?? 'nobody')
    user.enterWith('an earlier probe')
    return true as const
  }
  const request = await user.run('opener', place, probe, `place${++places}`)
  for (const users of [USERS.slice(0, 3), USERS.slice(3)]) {
    const count = seen.length + users.length
    await Promise.all(users.map((who) => user.run(who, request, who)))
    await expect.poll(() => seen.length).toBeGreaterThanOrEqual(count)
  }
  return seen.toSorted()
}

describe('starts in an empty async context of its own', () => {
  it.each(Object.entries(IN_AN_EMPTY_CONTEXT))('%s', async (_, place) => {
    expect(await usersSeenAt(place)).toEqual(USERS.map(() => 'nobody'))
  })
})

describe("runs in the caller's async context", () => {
  it.each(Object.entries(IN_THE_CALLERS_CONTEXT))('%s', async (_, place) => {
    expect(await usersSeenAt(place)).toEqual(USERS)
  })
})

it.each(['socket', 'in process'])('the parts of one call share what they enter, %s', async (transport) => {
  const seen = []
  const methods = {
    async *run() {
      yield user.getStore()
      user.enterWith('stream')
      yield user.getStore()
      yield user.getStore()
      rpc.currentCall().signal.addEventListener('abort', () => seen.push(user.getStore()))
      yield 'listening'
      await untilAborted()
    },
  }
  const provide = { authorize: () => user.enterWith('authorized') ?? true }
  for await (const message of (await serve(transport, `parts${++places}`, methods, { provide })).run()) {
    if (message === 'listening') break
    seen.push(message)
  }
  await expect.poll(() => seen).toEqual(['authorized', 'stream', 'stream', 'stream'])
})

it('a saga that is retried in the background starts in an empty context', async () => {
  const seen = []
  const confirm = async () => {
    seen.push(user.getStore() ?? 'nobody')
    user.enterWith('first attempt')
    if (seen.length === 1) await fail()
  }
  await user.run('ann', saga('retried', { confirm }, []))
  await expect.poll(() => seen).toEqual(['ann', 'nobody'])
})
