// The modules that keep their state in an engine, each with a few calls.
//
// `open(url, options, history)` returns a client:
//   calls    each entry prepares a call and returns it. The call can be repeated after a failure, and gets a timeout for
//            modules that take one per call. It may resolve with a check, which asserts on any client that its effect is there.
//   problem  what the module reports in its status, if it has one
//   large    writes about `LARGE_BYTES`, and returns a check that reads them
// `history` is shared by the clients of one test.
import { randomBytes, randomUUID } from 'node:crypto'
import pg from 'pg'
import { expect } from 'vitest'
import { govern, openLimitStore, rulesFromUrl } from '../../../../src/governance/index.ts'
import { openRuleStore } from '../../../../src/governance/rules/url-rules.ts'
import { connect as connectIds } from '../../../../src/id/index.ts'
import { connectDataSets } from '../../../../src/kv/index.ts'
import { connect as connectLocks } from '../../../../src/lock/index.ts'
import { connect as connectQueues } from '../../../../src/mq/index.ts'
import { isFenbuError } from '../../../../src/platform/base/index.ts'
import { openRedis, redisScript } from '../../../../src/platform/engines/redis/index.ts'
import { openRegistry } from '../../../../src/registry/index.ts'
import { connect as connectSessions } from '../../../../src/session/index.ts'
import { connect as connectTransactions } from '../../../../src/transaction/index.ts'
import { sharedPostgres } from '../../../interop/shared-engines.ts'
import { eventually, NotYet, notYetUnless, within } from './waiting.ts'

export const LARGE_BYTES = 170_000

/** The calls that need no write. */
export const READS = ['load session', 'look up', 'read rules', 'get']

/** For preparations and checks, which run while the engine is healthy. */
const PATIENT = { timeoutMs: 30_000 }

const text = (length: number) => randomBytes(length / 2).toString('hex')

export const MODULES = {
  sessions,
  takeover: takeOver,
  locks,
  ids,
  registry,
  rules,
  limits,
  'data sets': dataSets,
  transactions,
  log,
  queues,
}

export type ModuleName = keyof typeof MODULES

async function sessions(url, { timeoutMs, tls }) {
  // Every load also writes, and has to work if that write is refused.
  const store = await connectSessions(url, { namespace: 'shop', timeoutMs, tls, touchIntervalMs: 0 })
  const has = (id, data) => async (client) => expect((await client.store.load(id))?.data).toEqual(data)
  const logIn = async (data = { userId: randomUUID() }) => has((await store.create(data)).id, data)
  return {
    store,
    calls: {
      'log in': async () => () => logIn(),
      'create session': async () => () => logIn({ cart: text(8) }),
      async 'load session'() {
        const check = await logIn()
        return () => check({ store })
      },
      async 'log out'() {
        const { id } = await store.create({ userId: randomUUID() })
        return () => store.destroy(id).then(() => has(id, undefined))
      },
    },
    async large() {
      const data = { text: text(LARGE_BYTES) }
      return has((await store.create(data)).id, data)
    },
    close: () => store.close(),
  }
}

async function takeOver(url, { timeoutMs, tls }) {
  const store = await connectSessions(url, { namespace: 'shop', timeoutMs, tls, takeOver: {} })
  const redis = await openRedis(url, tls)
  const SET = redisScript(`redis.call('set', KEYS[1], ARGV[1], 'ex', 3600)`)
  return {
    store,
    calls: {
      async 'take over session'() {
        const [id, data] = [text(32), { userId: randomUUID() }]
        await redis.run(SET, [`sess:${id}`], [JSON.stringify(data)])
        const check = async (client) => expect((await client.store.load(id))?.data).toEqual(data)
        return () => check({ store }).then(() => check)
      },
    },
    close: () => Promise.all([store.close(), redis.close()]),
  }
}

async function locks(url, { ttlMs, tls }) {
  const store = connectLocks(url, { ...PATIENT, ttlMs, tls })
  const isFree = (client, name) =>
    client.store.lock(name, { timeoutMs: 0 }).then(
      (lease) => lease.close().then(() => true),
      (error) => (isFenbuError(error, 'LOCK_TIMEOUT') ? false : Promise.reject(error)),
    )
  return {
    store,
    calls: {
      acquire: async () => async (timeoutMs) => {
        const lease = await store.lock(randomUUID(), { timeoutMs })
        return async (client) =>
          expect((await isFree(client, lease.name)) && lease.isHeld(), 'a lock has two holders').toBe(false)
      },
      async release() {
        const lease = await store.lock(randomUUID())
        return async (timeoutMs) => {
          // `close` does not fail. It waits for the engine until the lease ends.
          await within(timeoutMs, lease.close(), () => new NotYet('the release is not confirmed'))
          return async (client) => notYetUnless(await isFree(client, lease.name), 'the lock is not free')
        }
      },
    },
    close: () => store.close(),
  }
}

async function ids(url, { ttlMs, tls }, history) {
  const sources = connectIds(url, { ttlMs, tls })
  const strict = sources.strict('order')
  const take = async (timeoutMs) => {
    const highest = history.highestId ?? 0n
    const id = await strict.take({ timeoutMs })
    expect(id).toBeGreaterThan(highest)
    if (id > (history.highestId ?? 0n)) history.highestId = id
  }
  return { calls: { 'take id': async () => take }, close: () => sources.close() }
}

/** Only the decision log is in the engine. */
async function log(url, options, history) {
  history.ordersUrl ??= (await sharedPostgres()).url
  return transactions(url, options, history)
}

/** The log and, by default, `orders` are in the engine. `stock` is on another server. */
async function transactions(url, { timeoutMs }, history) {
  history.stockUrl ??= (await sharedPostgres()).url
  const [orders, stock] = [history.ordersUrl ?? url, history.stockUrl].map((connectionString) =>
    new pg.Pool({ connectionString }).on('error', () => {}),
  )
  const create = 'create table if not exists sale (id text); grant select, insert on sale to public'
  if (!history.hasTables) for (const pool of [orders, stock]) await pool.query(create)
  history.hasTables = true
  const databases = { orders, stock }
  const manager = await connectTransactions({
    log: url,
    databases,
    keys: { database: orders },
    commitTimeoutMs: timeoutMs,
  })

  // `run` passes on the errors of the application's statements, which are the driver's.
  const fromDriver = (error) => Promise.reject(isFenbuError(error) ? error : new NotYet(error.message))
  const isSoldOnce = (id) => async (client) => {
    for (const pool of Object.values(client.databases)) {
      const { rowCount } = await pool.query('select from sale where id = $1', [id]).catch(fromDriver)
      notYetUnless(rowCount > 0, 'the sale is not visible')
      expect(rowCount).toBe(1)
    }
  }
  return {
    databases,
    calls: {
      async sell() {
        const id = randomUUID()
        const sell = async (tx) => {
          for (const pool of [orders, stock])
            await (await tx.use(pool)).query('insert into sale values ($1)', [id])
        }
        return () => manager.run({ key: id }, sell).then(() => isSoldOnce(id), fromDriver)
      },
    },
    problem: () => manager.problems[0],
    close: () => manager.close().finally(() => Promise.all([orders.end(), stock.end()])),
  }
}

/** Only the subject consumes, so that it needs every right itself. Each message fails once, and is retried. */
async function queues(url, { tls }, history) {
  const isSubject = history.handled !== undefined
  history.handled ??= new Set()
  const client = connectQueues(url, { tls })
  const queue = client.queue('orders')
  const failed = new Set()
  const handle = ({ id }) => {
    if (failed.has(id)) return void history.handled.add(id)
    failed.add(id)
    throw new Error('the first attempt fails')
  }
  if (isSubject) await queue.consume(handle, { retryDelaysMs: [10] })
  return {
    calls: {
      send: async () => async () => {
        const id = randomUUID()
        await queue.send({ id })
        return () => notYetUnless(history.handled.has(id), 'the message has not been handled')
      },
    },
    close: () => client.close(),
  }
}

async function registry(url, { timeoutMs, ttlMs, verifyMs, tls }) {
  const store = await openRegistry(url, {
    tls,
    verifyMs,
    sessionTimeoutMs: ttlMs,
    registerTimeoutMs: PATIENT.timeoutMs,
    changeTimeoutMs: timeoutMs,
    coalesceMs: 10,
    confirmGraceMs: 0,
  })
  const watch = store.watch('order')
  const register = (service = 'order', metadata = {}, options = {}) =>
    store.register({ service, host: `${randomUUID()}.test`, port: 1, metadata }, options)
  const shows =
    ({ instance }, weight) =>
    async (client) => {
      const { source, instances } = client.watch.current ?? {}
      const found = instances?.find(({ id }) => id === instance.id)
      notYetUnless(
        source === 'live' && found?.weight === weight,
        `the list is ${source}, with ${found?.weight} for ${weight}`,
      )
    }
  return {
    store,
    watch,
    calls: {
      register: async () => async (timeoutMs) => shows(await register('order', {}, { timeoutMs }), 100),
      async 'look up'() {
        const { service, id } = (await register(`service-${text(8)}`)).instance
        return async (timeoutMs) => {
          const fresh = store.watch(service)
          // A watch keeps trying until its timeout. The engine's reason is in the status.
          const withReason = (error) =>
            Promise.reject(Object.assign(error, { problem: store.status().problem }))
          const { instances } = await fresh
            .ready({ timeoutMs })
            .catch(withReason)
            .finally(() => fresh.close())
          notYetUnless(instances[0]?.id === id, 'the instance is not listed')
        }
      },
      async 'update instance'() {
        const registration = await register()
        return (timeoutMs) =>
          registration.update({ weight: 7 }, { timeoutMs }).then(() => shows(registration, 7))
      },
      async deregister() {
        const registration = await register()
        const isGone = shows(registration, undefined)
        let wasCalled = false
        return async () => {
          // After a failure the registry repeats the removal by itself.
          if (wasCalled) await isGone({ watch })
          wasCalled = true
          await registration
            .deregister()
            .catch((error) => isGone({ watch }).then(undefined, () => Promise.reject(error)))
          return isGone
        }
      },
    },
    problem: () =>
      store.status().problem ?? (store.status().state === 'connected' ? undefined : store.status().state),
    async large() {
      const [count, service] = [17, `large-${text(8)}`]
      const metadata = Object.fromEntries(
        Array.from({ length: 10 }, (_, at) => [`key${at}`, text(LARGE_BYTES / count / 10)]),
      )
      for (let at = 0; at < count; at++) await eventually('registering', () => register(service, metadata))
      return async (client) =>
        notYetUnless(
          client.store.watch(service).current?.instances.length >= count,
          'the list has not arrived',
        )
    },
    close: () => store.close(),
  }
}

async function rules(url, { timeoutMs, verifyMs, tls }) {
  const store = await openRuleStore(url, { timeoutMs, tls })
  const source = await rulesFromUrl(url, { timeoutMs, verifyMs, tls })
  const set = async (rules) => {
    const version = await store.set({ format: 1, rules })
    return async (client) =>
      notYetUnless(client.source.current?.version >= version, `version ${version} is not in force`)
  }
  return {
    source,
    calls: {
      'set rules': async () => () => set([{ timeoutMs: 1_000 }]),
      async 'read rules'() {
        const version = (await store.get())?.version ?? (await store.set({ format: 1, rules: [] }))
        return async () => expect((await store.get()).version).toBeGreaterThanOrEqual(version)
      },
    },
    problem: () => source.problem,
    large: () =>
      set(Array.from({ length: LARGE_BYTES / 200 }, () => ({ service: text(170), timeoutMs: 1_000 }))),
    close: () => Promise.all([store.close(), source.close()]),
  }
}

async function limits(url, { timeoutMs, tls }) {
  const limitStore = openLimitStore(url, { timeoutMs, tls })
  /** Takes the only permit of a bucket. Resolves with false if it was gone. */
  const take = async (name) => {
    const limit = {
      type: 'token-bucket',
      perSecond: 0.0001,
      burst: 1,
      shared: { name, whenStoreDown: 'reject' },
    }
    try {
      return await govern({ limit, limitStore }).run(() => true)
    } catch (error) {
      if (!isFenbuError(error, 'GOVERNANCE_LIMITED')) throw error
      if (error.message.includes('store is down')) throw Object.assign(error, { cause: limitStore.problem })
      return false
    }
  }
  return {
    take,
    calls: {
      'take permit': async () => async () => {
        const name = `limit-${text(8)}`
        notYetUnless(await take(name), 'the permit was not granted')
        return async (client) => expect(await client.take(name), 'a permit is granted twice').toBe(false)
      },
    },
    problem: () => limitStore.problem,
    close: () => limitStore.close(),
  }
}

async function dataSets(url, { tls }) {
  const data = connectDataSets(url, { ...PATIENT, tls })
  const set = data.open('stock', { consistency: 'cp' })
  const copy = await followDataSet(set).catch((error) => data.close().then(() => Promise.reject(error)))
  const has = (key, value) => async (client) => {
    notYetUnless(client.copy().get(key) === value, `the watch has not reported ${key}`)
    expect((await client.set.get(key))?.value).toBe(value)
  }
  const put = async (value = text(8), options = {}) => {
    const key = randomUUID()
    await set.put(key, value, options)
    return { key, value }
  }
  return {
    set,
    copy,
    calls: {
      put: async () => (timeoutMs) => put(text(8), { timeoutMs }).then(({ key, value }) => has(key, value)),
      async get() {
        const { key, value } = await put()
        return async (timeoutMs) => expect((await set.get(key, { timeoutMs }))?.value).toBe(value)
      },
      async delete() {
        const { key } = await put()
        return (timeoutMs) => set.delete(key, { timeoutMs }).then(() => has(key, undefined))
      },
    },
    async large() {
      const { key, value } = await put(text(LARGE_BYTES))
      return async (client) => notYetUnless(client.copy().get(key) === value, 'the change has not arrived')
    },
    close: () => data.close(),
  }
}

/** Keeps a copy of a data set by a watch, and lists it again only after `KV_WATCH_BEHIND`. Returns a function that gives it. */
async function followDataSet(set) {
  let copy: Map<string, unknown>
  let failure: unknown
  const list = async () => {
    const { entries, version } = await set.list({ limit: 1_000 })
    copy = new Map(entries.map(({ key, value }) => [key, value]))
    return await set.watch({ afterVersion: version })
  }
  const follow = async (changes) => {
    try {
      for await (const { key, value } of changes) copy.set(key, value)
    } catch (error) {
      if (!isFenbuError(error, 'KV_WATCH_BEHIND')) throw error
      await follow(await eventually('listing', list))
    }
  }
  follow(await list()).catch((cause) => {
    failure = new Error('the watch has failed', { cause })
  })
  return () => {
    if (failure) throw failure
    return copy
  }
}
