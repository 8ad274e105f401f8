// Lets a release write the data of feature-state.js. Part of write-fixtures.js.
import assert from 'node:assert/strict'
import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import {
  dataSetsOf,
  FEATURE_SERVERS,
  LARGE_MESSAGES,
  manage,
  ORDER_KEYS,
  ROUNDS,
  readBroker,
  SESSION_OPTIONS,
} from './feature-state.js'
import { importFrom } from './released-build.js'
import { frequentSnapshots, SNAPSHOT_AFTER_ENTRIES, spawnServer } from './server-process.js'

/** Longer than the writing takes. A power of two in seconds, so that a message waits in only one delay queue. */
const DELAY_MS = 64_000

/** Each server has its management API on this port plus its index. */
const MANAGEMENT_PORT = 15_450

/** Fills the data directories of `FEATURE_SERVERS[name]`, and returns what the release reads from them. */
export async function writeFeatures(release, name, directory) {
  const run = (nodeFlags, work) => withServers(release, name, directory, nodeFlags, work)
  const files = (pattern) => readdirSync(directory, { recursive: true }).filter((path) => pattern.test(path))
  const dueAt = Date.now() + DELAY_MS
  const first = await run(frequentSnapshots(release), async (app) => {
    const sessionId = await writeRound(app, ROUNDS[0])
    for (const message of LARGE_MESSAGES) await app.queue('large').send(message)
    await causeSnapshots(app)
    return sessionId
  })
  const snapshots = files(/\.snapshot$/)
  const expected = await run([], async (app) => ({
    sessionIds: [first, await writeRound(app, ROUNDS[1])],
    balances: (await dataSetsOf(app).balances.list()).entries,
    ...(await readBroker(MANAGEMENT_PORT)),
  }))
  assert.deepEqual(files(/\.snapshot$/), snapshots, 'the second round is only in the log')
  assert(Date.now() < dueAt, 'the delayed messages are still waiting')
  return expected
}

/** Backs up a standalone server with the same data, and restores the backup once to get a ledger. */
export async function writeBackup(release, directory) {
  const { createBackup, restoreBackup } = await importFrom(release, 'fenbu/server')
  const [servers, file] = [join(directory, 'servers'), join(directory, 'features.backup')]
  const expected = await writeFeatures(release, 'standalone', servers)
  await withServers(release, 'standalone', servers, [], async (app, url) => {
    await app.idSources.segment('bill').take()
    await createBackup(file, { servers: [new URL(url).host] })
  })
  await restoreBackup(file, {
    data: [join(servers, 'restored')],
    ledger: join(directory, 'ledger'),
    newLedger: true,
  })
  rmSync(servers, { recursive: true })
  return expected
}

async function withServers(release, name, directory, nodeFlags, work) {
  const ports = FEATURE_SERVERS[name]
  const members = ports.map((port) => `127.0.0.1:${port}`).join()
  const servers = ports.map((port, at) => {
    const flags = ['--port', `${port}`, '--data', join(directory, `${at}`), '--amqp-memory-bytes', '65536']
    const cluster = name === 'standalone' ? [] : ['--cluster', members, '--consensus', name]
    return spawnServer(release, [...flags, '--management', `${MANAGEMENT_PORT + at}`, ...cluster], nodeFlags)
  })
  try {
    const [url] = await Promise.all(servers.map(({ ready }) => ready))
    const { connect } = await importFrom(release, 'fenbu')
    const app = await connect(url, { timeoutMs: 60_000, registry: { cacheFolder: false } })
    // Waits for the broker, which a cluster starts after its members are ready.
    await app.queue('started').send(name, { timeoutMs: 60_000 })
    return await work(app, url).finally(() => app.close())
  } finally {
    await Promise.all(servers.map((server) => server.stop()))
  }
}

/** Writes the name of the round to each kind of state, and returns the id of a new session. */
async function writeRound(app, round) {
  const { balances, visitors, online, banner, themes } = dataSetsOf(app)
  await balances.put(round, { text: '键盘' })
  await visitors.increment(5)
  await online.add(round)
  await banner.set(round)
  await themes.put(round, '深色')
  const deleted = `deleted in ${round}`
  await Promise.all([balances.put(deleted, 0), online.add(deleted), themes.put(deleted, 0)])
  for (const dataSet of [balances, online, themes]) await dataSet.delete(deleted)
  for (const key of ORDER_KEYS) await app.queue('steps', { ordered: true }).send(`${key} ${round}`, { key })
  await app.queue('reminders').send(round, { delayMs: DELAY_MS })
  await writeBrokerRound(round)
  const sessions = await app.sessions(SESSION_OPTIONS)
  return (await sessions.create({ userId: 7, round })).id
}

/** An account, an exchange of each plugin type, and a policy and an operator policy for a queue. */
async function writeBrokerRound(round) {
  const request = (route, body) => manage(MANAGEMENT_PORT, route, body)
  for (const queue of ['due', 'hashed']) await request(`PUT queues/%2F/${queue}`, { durable: true })
  await request(`PUT vhosts/${round}`, {})
  await request(`PUT users/${round}`, { password: 'secret', tags: 'management' })
  await request(`PUT permissions/${round}/${round}`, { configure: '^own', write: '.*', read: '' })
  await request(`PUT queues/%2F/capped-${round}`, { durable: true })
  const policy = (definition) => ({
    pattern: `^capped-${round}$`,
    'apply-to': 'queues',
    priority: 2,
    definition,
  })
  await request(`PUT policies/%2F/${round}`, policy({ 'max-length': 5, overflow: 'reject-publish' }))
  await request(`PUT operator-policies/%2F/${round}`, policy({ 'max-length': 1 }))
  await request(`PUT exchanges/%2F/hash-${round}`, { type: 'x-consistent-hash', durable: true })
  await request(`POST bindings/%2F/e/hash-${round}/q/hashed`, { routing_key: '3' })
  await request(`PUT exchanges/%2F/later-${round}`, {
    type: 'x-delayed-message',
    durable: true,
    arguments: { 'x-delayed-type': 'fanout' },
  })
  await request(`POST bindings/%2F/e/later-${round}/q/due`, { routing_key: '' })
  await request(`POST exchanges/%2F/later-${round}/publish`, {
    properties: { delivery_mode: 2, headers: { 'x-delay': DELAY_MS } },
    routing_key: '',
    payload: round,
    payload_encoding: 'string',
  })
}

async function causeSnapshots(app) {
  const { balances, banner } = dataSetsOf(app)
  for (let number = 0; number < 2 * SNAPSHOT_AFTER_ENTRIES; number++) {
    await balances.put('filler', number)
    await banner.set('filler')
  }
}
