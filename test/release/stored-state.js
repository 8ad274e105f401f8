// Shared by the writer of the fixtures and by the tests that open them.

/** A member's address is part of its stored identity, so these are fixed. They lie below the range of `freePort`. */
export const CLUSTER_PORTS = [15_431, 15_432, 15_433]
export const CLUSTER_MEMBERS = CLUSTER_PORTS.map((port) => `127.0.0.1:${port}`).join()

/** The registry of the cache fixture: its URL is part of the file's name and content. */
export const REGISTRY_PORT = 15_434

/** The users in the users file, with the flags of `fenbu user add`. */
export const USERS = {
  shop: { password: 'se:cret 密码', flags: ['--vhost', '/', '--vhost', 'east'] },
  ops: { password: 'operator', flags: ['--admin'] },
}

/** The query for the identity under which the log knows a PostgreSQL database. */
export const POSTGRES_IDENTITY = `select concat(system_identifier, '/', oid) as id from pg_control_system(), pg_database where datname = current_database()`

/** Every node below `path` with its data, ACL and stat, as JSON values. */
export async function readTree(client, path = '/') {
  const { data, stat } = await client.get(path)
  const node = {
    data: Buffer.from(data ?? []).toString('base64'),
    acl: (await client.getAcl(path)).acl,
    stat,
  }
  const tree = {
    [path]: JSON.parse(JSON.stringify(node, (_, value) => (typeof value === 'bigint' ? `${value}` : value))),
  }
  for (const name of [...(await client.children(path)).children].sort())
    Object.assign(tree, await readTree(client, `${path === '/' ? '' : path}/${name}`))
  return tree
}

/** Runs one statement on an SQLite file, a pool of `pg` or a pool of `mysql2`, and returns its rows. */
export async function rowsOf(database, text) {
  const result = await database.query(text)
  return Array.isArray(result) ? result[0] : result.rows
}

/** Adds `amount` to an account within a transaction. */
export async function add(tx, database, account, amount) {
  await (await tx.use(database)).query(
    `update account set balance = balance + ${amount} where name = '${account}'`,
  )
}

/** The saga step of the fixtures: it takes 7 from the account `saga`. */
export function defineStep(transactions, database) {
  const change = (amount) => transactions.guarded(database, (tx) => add(tx, database, 'saga', amount))
  return transactions.step('reserve', { action: change(-7), cancel: change(7) })
}

/** A run under a key that adds 1 to the account `keyed` and publishes an event. Returns the stored result if it ran before. */
export function runKeyed(transactions, database, topic, result) {
  return transactions.run({ key: 'request-1', request: { sku: '键盘' } }, async (tx) => {
    await add(tx, database, 'keyed', 1)
    await tx.publish(topic, { sku: '键盘' })
    return result
  })
}

/** Handles the message `message-1`, which adds 1 to the account `handled`, unless it was handled before. */
export function handleMessage(transactions, database) {
  const handler = transactions.idempotent('books', database, (_, tx) => add(tx, database, 'handled', 1))
  return handler({ sku: '键盘' }, { messageId: 'message-1' })
}

/** Data that expires is written with the clock at this time, or lasts until then. */
export const FAR_FUTURE_MS = Date.UTC(2090, 0)

/** Two instances at one address. */
export const INSTANCES = [
  { service: '订单', host: '127.0.0.1', port: 7001, weight: 5, metadata: { 机房: '东' } },
  { service: '订单', host: '127.0.0.1', port: 7001, group: 'canary', version: '1.2.0' },
]

/** The versions 1 and 2 of the stored rules. */
export const RULE_DOCUMENTS = [
  { format: 1, rules: [{ service: '订单', timeoutMs: 500 }] },
  {
    format: 1,
    rules: [
      { service: '订单', timeoutMs: 800, retries: { max: 1, ratio: 0.1 }, balancer: 'least-active' },
      { service: 'stock', method: 'count*', fallback: { type: 'last-good', maxAgeMs: 60_000 } },
      { side: 'provider', service: 'stock', bulkhead: { maxConcurrent: 50, maxQueued: 100, maxWaitMs: 400 } },
      {
        service: 'sms',
        limit: { type: 'token-bucket', perSecond: 10, shared: { name: 'sms', whenStoreDown: 'reject' } },
      },
    ],
  },
]

/** Checks a token for the resource `sku/42`, on a client of a plain driver. */
export function checkFence(fence, client, token) {
  async function execute(text, values) {
    if (client.prepare) return client.prepare(text).run([...values]).changes
    const result = await client.query(text, [...values])
    return result.rowCount ?? result[0].affectedRows
  }
  return fence.check(execute, 'sku/42', token)
}

/** The destinations of the stored outbox events. `app` is a connected application of any version. */
export function eventDestinations(app) {
  return {
    placed: app.topic('placed'),
    steps: app.topic('steps', { ordered: true }),
    routed: app.topic('routed', { exchange: 'orders', exchangeType: 'fanout' }),
    jobs: app.queue('jobs'),
    orderedJobs: app.queue('steps', { ordered: true }),
  }
}

/**
 * The ways into an inbox, each of which runs `work` once. Their argument goes into the part that tells a duplicate from other work
 * with the same id: the subscription, the message of a step, the position of an RPC call in its step, and the request of a key.
 */
export async function inboxCalls({ connect, openInbox, stepHandler }, { client, transaction }, work) {
  const inbox = await openInbox(client)
  const app = await connect('embedded:')
  await app.provide('stock', { take: inbox.guarded(async () => void (await work())) })
  const stock = app.service('stock', { timeoutMs: 60_000 })
  const step = (number) => ({ 'fenbu-step': `action ${number} c/1/1` })

  const calls = {
    message: (subscription) =>
      inbox.idempotent('books', work)({ sku: '键盘' }, { messageId: 'message-1', subscription }),
    stepMessage: (sku) => stepHandler(inbox.guarded(work))({ sku }, { headers: step(1) }),
    stepCall: (position) => stock.with({ metadata: { ...step(2), 'fenbu-step-call': position } }).take(),
    request: (sku) =>
      transaction((tx) => inbox.keyed(tx, { scope: '用户-7', key: 'request-1', request: { sku } }, work)),
  }
  return { calls, close: () => app.close().then(() => inbox.close()) }
}

/** The stored limiter. One permit of the key `用户-7` is left. */
export function loginLimiter(app) {
  return app.limiter('login', { permits: 3, windowMs: 86_400_000 })
}

/** The workflow of the stored runs without children. A step returns `version`, which shows who has executed it. */
export function orderWorkflow(version) {
  return async (flow, item) => {
    const reserved = await flow.step('reserve', () => version)
    if (flow.id === 'sleeping') await flow.sleep('pause', 3_600_000)
    const paid = await flow.waitFor('paid')
    return [item, reserved, paid, await flow.step('ship', () => version)]
  }
}

/** The limits of the stored workflow `sync`. */
export const SYNC_LIMITS = { perKey: { key: (account) => account, limit: 1 }, perSecond: 0.001 }

/** Provides a service on the key log in `folder`, and returns its replies to four calls with idempotency keys. */
export async function keyedReplies({ openRegistry, ...rpc }, folder, version, tenant = 'east') {
  const SoldOut = rpc.defineError('SHOP_SOLD_OUT', { outcome: 'executed' })
  const envelope = async ({ args }, next) => {
    if (args[0] === 'plain') return await next()
    const value = await next().then(
      (result) => ({ data: result.value }),
      (error) => ({ error: error.code }),
    )
    return { type: 'value', value }
  }

  const store = await rpc.openDedupeLog(folder)
  const server = await rpc.createRpcServer({ interceptors: [envelope] })
  const methods = { buy: () => version, fail: () => Promise.reject(SoldOut(version)) }
  await server.provide('shop', methods, { deduplicate: { store } })
  const registry = await openRegistry(`static:shop=127.0.0.1:${server.address.port}`)
  const client = rpc.createRpcClient({ registry, timeoutMs: 60_000 })

  const replies = []
  for (const method of Object.keys(methods))
    for (const form of ['plain', 'wrapped'])
      replies.push(
        await client
          .invoke('shop', method, [form], { idempotencyKey: form, metadata: { tenant } })
          .catch((error) => `${error.code}: ${error.message}`),
      )

  await client.close()
  await server.close()
  await registry.close()
  await store.close()
  return replies
}

/** One record of each type in the log of an atomic commit's coordinator. */
export const COMMIT_RECORDS = [
  { type: 'epoch', epoch: 2 ** 40 },
  { type: 'precommit', transaction: 'c/1/7', participants: ['orders', '库存'] },
  { type: 'commit', transaction: 'c/1/7', participants: ['orders', '库存'] },
  { type: 'end', transaction: 'c/1/7' },
]

/** The disk alarms of `node-1` in a cluster of two. `groups` has the handlers of its peer group by name. */
export function diskAlarmsOf(DiskAlarms) {
  const member = { groups: {}, sent: [], others: [], isLowOnDisk: false }
  const network = {
    identity: { nodeId: 'node-1' },
    group(name, handlers) {
      member.groups[name] = handlers
      return { send: (_, message) => member.sent.push([name, Buffer.from(message).toString('hex')]) }
    },
  }
  const alarms = new DiskAlarms(
    network,
    { monotonicMs: () => 0 },
    {
      members: () => ({ voters: [{ id: 'node-2', address: 'second:1' }], outgoing: [], learners: [] }),
      measure() {},
      isLowOnDisk: () => member.isLowOnDisk,
      changed: (addresses) => (member.others = addresses),
    },
  )
  member.tick = (isLowOnDisk) => {
    member.isLowOnDisk = isLowOnDisk
    alarms.tick()
  }
  return member
}
