// Lets a release write sessions, data sets, counters, rules and instances to outside engines. Part of write-fixtures.js.
import { mock } from 'node:test'
import { capture, dumpSql, newDatabase, openSql, restore, runSql } from './engine-dump.js'
import { SESSION_OPTIONS } from './feature-state.js'
import { importFrom, importModule } from './released-build.js'
import { checkFence, FAR_FUTURE_MS, INSTANCES, loginLimiter, RULE_DOCUMENTS } from './stored-state.js'

/** A session and its index by user, as the commands that store them again. */
export async function writeRedis(release, redisUrl) {
  const { sessionId, dump } = await capture(redisUrl, async (url) => {
    const sessions = await (await importFrom(release, 'fenbu/session')).connect(url, SESSION_OPTIONS)
    const { id } = await sessions.create({ userId: 7, cart: ['键盘'] })
    await sessions.close()
    return { sessionId: id }
  })
  return { sessionId, commands: dump }
}

/** A CP data set, as keys and values in base64. */
export async function writeEtcd(release, etcdUrl) {
  const { dump } = await capture(etcdUrl, async (url) => {
    const dataSets = (await importFrom(release, 'fenbu/kv')).connectDataSets(url)
    await dataSets.open('released-balances').put('键盘', { left: 3 })
    await dataSets.close()
  })
  return dump
}

/** A regenerated session of user 6, a revoked one of user 8, and two logins of user 9 through `@fastify/passport`. */
export async function writeSessions(release, url) {
  const clock = mock.method(Date, 'now', () => FAR_FUTURE_MS)
  const sessions = await (await importFrom(release, 'fenbu/session')).connect(url, { namespace: 'default' })
  const { id: formerId } = await sessions.create({ userId: 6, cart: ['键盘'] })
  const regenerated = await sessions.load(formerId)
  await regenerated.regenerate()

  const { id: revokedId } = await sessions.create({ userId: 8 })
  await sessions.destroyAllOf(8)

  const logins = [await sessions.create({ passport: 9 }), await sessions.create({ passport: 9 })]
  await sessions.close()
  clock.mock.restore()
  return { formerId, regeneratedId: regenerated.id, revokedId, passportIds: logins.map(({ id }) => id) }
}

/** A counter of ids that has reached 3. */
export async function writeIds(release, url) {
  // Ids on Redis need this field, which an operator sets once.
  if (url.startsWith('redis:')) await restore(url, [['hset', 'fenbu:id', 'format', '1']])
  const sources = (await importFrom(release, 'fenbu/id')).connect(url)
  const ids = sources.strict('released-order')
  for (let count = 0; count < 3; count++) await ids.take()
  await sources.close()
}

/** The token of a released lock, a counter at 41, and the time reservation of a worker id. */
export async function writeLocks(release, url) {
  const locks = (await importFrom(release, 'fenbu/lock')).connect(url)
  const lease = await locks.lock('released-sku')
  await lease.close()
  await locks.counter('released-invoice').add(41)
  const worker = await locks.workerNumber('released-order', { count: 1 })
  const reservedMs = Date.now() + 60_000
  await worker.reserve(reservedMs)
  await worker.close()
  await locks.close()
  return { domain: lease.token.domain, token: `${lease.token.value}`, reservedMs }
}

/** A fence that has accepted the token 5. */
export async function writeFence(release, url, dialect) {
  const fence = new (await importFrom(release, 'fenbu/lock')).SqlFence({ dialect })
  await runSql(url, fence.createTable)
  const { client, close } = openSql(url)
  await checkFence(fence, client, { domain: 'released', value: 5n }).finally(close)
}

/** A lock that is held and the registered `INSTANCES`, as they are while their process runs. `nowMs` is the time of the dump. */
export async function writeLiveRows(release, mysqlUrl) {
  const url = await newDatabase(mysqlUrl)
  const locks = (await importFrom(release, 'fenbu/lock')).connect(url, { ttlMs: 600_000 })
  const registry = await (await importFrom(release, 'fenbu/registry')).openRegistry(url, {
    cacheFolder: false,
  })
  await locks.lock('held')
  for (const instance of INSTANCES) await registry.register(instance)
  const written = { nowMs: Date.now(), dump: dumpSql(url) }
  await Promise.all([locks.close(), registry.close()])
  return written
}

/** The entry of a lock, as it is while this process holds it. */
export async function writeHeldLock(release, engineUrl) {
  const { connect } = await importFrom(release, 'fenbu/lock')
  let locks
  const written = await capture(engineUrl, async (url) => {
    locks = connect(url, { ttlMs: 600_000 })
    await locks.lock('held')
    return { process: `localhost:${process.pid}`, nowMs: Date.now() }
  })
  await locks.close()
  return written
}

/** Two takes of `loginLimiter` in the store at `limits`. */
export async function writeLimiter(release, limits) {
  const app = await (await importFrom(release, 'fenbu')).connect({ limits })
  for (let count = 0; count < 2; count++) await loginLimiter(app).take('用户-7')
  await app.close()
  return { nowMs: Date.now() }
}

/** The versions 1 and 2 of the rules under the root `released`. */
export async function writeRules(release, url) {
  const { openRuleStore } = await importModule(release, 'governance/rules/url-rules.js')
  const store = await openRuleStore(url, { root: 'released' })
  for (const document of RULE_DOCUMENTS) await store.set(document)
  await store.close()
}

/** The rules and the registered `INSTANCES`, as Nacos lists them. */
export async function writeNacos(release, url) {
  await writeRules(release, url)
  const registry = await (await importFrom(release, 'fenbu/registry')).openRegistry(url, {
    cacheFolder: false,
  })
  // r-nacos can keep the first weight of the address, so the instance with the larger one comes first.
  for (const instance of INSTANCES.toReversed()) await registry.register(instance)

  const nacos = await importModule(release, 'platform/engines/nacos/index.js')
  const engine = new nacos.NacosEngine(url)
  const session = await engine.session()
  const configs = []
  for (const dataId of ['released.rules', 'released.rules.history.1', 'released.rules.history.2']) {
    const id = { dataId, group: engine.url.group }
    configs.push({ id, content: await nacos.readConfig(session, id, {}) })
  }
  const [name] = await nacos.serviceNames(session, {})
  const instances = await nacos.queryInstances(session, name, {})
  await Promise.all([engine.close(), registry.close()])
  return { configs, name, instances }
}
