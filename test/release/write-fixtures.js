// node test/release/write-fixtures.js URL…: lets the latest release write each fixture that fixtures/COMMIT lacks.
// "Adding a release" in README.md lists the engines and programs that it needs.
import assert from 'node:assert/strict'
import { execFileSync, fork } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import os, { tmpdir } from 'node:os'
import { join } from 'node:path'
import { mock } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import Sqlite from 'libsql'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { capture, dumpSql, newDatabase, runSql, SQL_DIALECTS } from './engine-dump.js'
import {
  writeEtcd,
  writeFence,
  writeHeldLock,
  writeIds,
  writeLimiter,
  writeLiveRows,
  writeLocks,
  writeNacos,
  writeRedis,
  writeRules,
  writeSessions,
} from './engine-fixtures.js'
import { writeBackup, writeFeatures } from './feature-fixtures.js'
import { FEATURE_SERVERS } from './feature-state.js'
import { openShards, SHARD_KEYS } from './plain-layout.js'
import { buildRelease, commandOf, importFrom, importModule, LATEST_RELEASE } from './released-build.js'
import { frequentSnapshots, spawnServer } from './server-process.js'
import { writeShardChanges, writeShardGuards, writeShardInterruptions } from './shard-fixtures.js'
import {
  CLUSTER_MEMBERS,
  CLUSTER_PORTS,
  COMMIT_RECORDS,
  keyedReplies,
  POSTGRES_IDENTITY,
  REGISTRY_PORT,
  readTree,
  rowsOf,
  USERS,
} from './stored-state.js'
import { subscriptionTopology } from './subscription-topology.js'
import { writeEvents, writeInbox, writeLeasedEvents, writeRemoteBranches } from './transaction-fixtures.js'
import {
  writeDiskAlarm,
  writeMysqlPosition,
  writePeerFrames,
  writePosition,
  writeStatus,
} from './wire-fixtures.js'
import { writeFailedRuns, writeQueuedRuns, writeRuns } from './workflow-fixtures.js'

const ENGINES = ['postgres', 'mysql', 'redis', 'etcd', 'consul', 'nacos']
const urls = Object.fromEntries(process.argv.slice(2).map((url) => [url.split(':')[0], url]))
for (const engine of ENGINES)
  assert(urls[engine], `usage: write-fixtures.js URL…; no URL begins with ${engine}:`)

// The znode of a lock holds the host name, and a server's log keeps it behind a checksum.
os.hostname = () => 'localhost'
syncBuiltinESMExports()

const release = await buildRelease(LATEST_RELEASE)
const { connect } = await importFrom(release, 'fenbu')
const { acl } = await importFrom(release, 'fenbu/coordination')
const target = join(import.meta.dirname, 'fixtures', LATEST_RELEASE)
const scratch = mkdtempSync(join(tmpdir(), 'fenbu-fixtures-'))
const bytes = (text) => new TextEncoder().encode(text)

urls.sqlite = `sqlite:${scratch}`
mkdirSync(target, { recursive: true })
await archive('peer-frames', () => writePeerFrames(release))
await archive('position', () => writePosition(release, urls.postgres))
await archive('subscriptions', async () =>
  subscriptionTopology(await importFrom(release, 'fenbu/mq'), await importFrom(release, 'fenbu/server')),
)
await archive('standalone', (directory) => writeStandalone(directory, 'SIGTERM'))
await archive('killed', (directory) => writeStandalone(directory, 'SIGKILL'))
await archive('cluster', writeCluster)
for (const name of Object.keys(FEATURE_SERVERS))
  await archive(`features-${name}`, (directory) => writeFeatures(release, name, directory))
await archive('backup', (directory) => writeBackup(release, directory))
await archive('registry-cache', writeRegistryCache)
await archive('users', writeUsers)
await archive('plain-layout', writePlainLayout)
await archive('tombstones', writeTombstones)
await archive('failed-runs', (directory) => writeFailedRuns(release, directory))
await archive('sqlite', writeSqlite)
if (!existsSync(join(target, 'mariadb.sql'))) await writeDumps()
await json('redis', () => writeRedis(release, urls.redis))
await json('etcd', () => writeEtcd(release, urls.etcd))
await archive('znode-log', writeZnodeLog)
await archive('mysql-log', writeMysqlLog)
await archive('saga', writeSaga)
await archive('server-records', writeServerRecords)
await archive('first-writes', writeFirstWrites)
await archive('key-log', writeKeyLog)
await archive('fixed-worker', writeFixedWorker)
await archive('commit-records', writeCommitRecords)
await archive('mysql-position', () => writeMysqlPosition(release, urls.mysql))
await archive('disk-alarm', () => writeDiskAlarm(release))
await archive('status', () => writeStatus(release, join(scratch, 'status-server')))
await archive('mysql-live-rows', () => writeLiveRows(release, urls.mysql))
await archiveOn('events', SQL_DIALECTS, writeEvents)
await archiveOn('leased-events', SQL_DIALECTS, writeLeasedEvents)
await archiveOn('inbox', SQL_DIALECTS, writeInbox)
await archiveOn('runs', SQL_DIALECTS, writeRuns)
await archiveOn('queued-runs', SQL_DIALECTS, writeQueuedRuns)
await archiveOn('remote-branches', SQL_DIALECTS, writeRemoteBranches)
await archiveOn('fences', SQL_DIALECTS, writeFence)
await archiveOn('sessions', [...SQL_DIALECTS, 'redis'], writeSessions)
await archiveOn('ids', [...SQL_DIALECTS, 'redis', 'etcd'], writeIds)
await archiveOn('locks', ['postgres', 'mysql', 'etcd'], writeLocks)
await archive('held-locks', () =>
  byEngine(['postgres', 'redis', 'etcd'], (url) => writeHeldLock(release, url)),
)
await archiveOn('limiter', ['redis'], writeLimiter)
await archiveOn('rules', ['redis', 'etcd', 'consul'], writeRules)
await archive('shard-changes', () =>
  byEngine(SQL_DIALECTS, (url) => writeShardChanges(release, url, scratch)),
)
await archive('shard-guards', () =>
  byEngine(['postgres', 'mysql'], (url) => writeShardGuards(release, url, scratch)),
)
await archive('shard-interruptions', () =>
  byEngine(['postgres', 'mysql'], (url) => writeShardInterruptions(release, url)),
)
await archive('nacos', () => writeNacos(release, urls.nacos))
rmSync(scratch, { recursive: true })

/** Packs what `write` leaves in a directory, with its result as `expected.json`. */
async function archive(name, write) {
  if (existsSync(join(target, `${name}.tar.gz`))) return
  const directory = join(scratch, name)
  mkdirSync(directory)
  const expected = await write(directory)
  if (expected) writeFileSync(join(directory, 'expected.json'), JSON.stringify(expected))
  for (const path of readdirSync(directory, { recursive: true }))
    if (/(^|\/)lock\.\d+$/.test(path)) anonymizeLock(join(directory, path))
  const flags = ['--sort=name', '--owner=0', '--group=0', '--numeric-owner', '--warning=no-file-ignored']
  execFileSync('tar', [...flags, '-czf', join(target, `${name}.tar.gz`), '-C', directory, '.'])
}

/** Packs what `write` stores in each of the engines. */
function archiveOn(name, engines, write) {
  return archive(name, () =>
    byEngine(engines, (engineUrl, engine) => capture(engineUrl, (url) => write(release, url, engine))),
  )
}

async function byEngine(engines, write) {
  const results = {}
  for (const engine of engines) results[engine] = await write(urls[engine], engine)
  return results
}

async function json(name, write) {
  const path = join(target, `${name}.json`)
  if (!existsSync(path)) writeFileSync(path, JSON.stringify(await write()))
}

/** The lock file of a killed server names its machine. With other names, it counts as foreign wherever the tests run. */
function anonymizeLock(path) {
  const text = readFileSync(path, 'utf8')
  const anonymous = text.replace(
    /("(?:boot|machine)":")([^"]*)/g,
    (_, key, value) => key + '0'.repeat(value.length),
  )
  writeFileSync(path, anonymous)
}

async function writeCoordination(app) {
  const client = app.coordination
  await client.create('/orders', bytes('订单'))
  await client.create('/read-only', Uint8Array.of(0, 255), { acl: [acl.world('read')] })
  for (let number = 0; number < 50; number++)
    await client.create('/orders/order-', bytes(`order ${number}`), { mode: 'persistent-sequential' })
  await client.set('/orders', bytes('所有订单'))
  await client.delete('/orders/order-0000000007')
  const lease = await app.lock('sku/42')
  await lease.close()
  const lastId = await app.idSources.segment('bill').take()
  return { token: `${lease.token.value}`, lastId: `${lastId}` }
}

async function writeMessages(app) {
  const waiting = Array.from({ length: 50 }, (_, number) => ({
    number,
    text: '键盘'.repeat(number === 9 ? 50_000 : 1),
  }))
  await app.queue('handled').send('acknowledged')
  await new Promise((resolve) => void app.queue('handled').consume(resolve))
  await (await app.topic('sold').subscribe('books', () => {})).close()
  await app.topic('sold').publish('published by the release')
  for (const message of waiting) await app.queue('waiting').send(message)
  return waiting
}

/** Runs `work` with a connected application, and adds the tree as it is after that has closed. */
async function withTree(url, work) {
  const app = await connect(url, { registry: { cacheFolder: false } })
  const expected = await work(app)
  await app.close()
  const client = await (await importFrom(release, 'fenbu/coordination')).connect(url)
  const tree = await readTree(client)
  await client.close()
  return { ...expected, tree }
}

async function writeStandalone(directory, signal) {
  const server = spawnServer(
    release,
    ['--port', '0', '--data', join(directory, 'data')],
    frequentSnapshots(release),
  )
  try {
    return await withTree(await server.ready, async (app) => ({
      ...(await writeCoordination(app)),
      waiting: await writeMessages(app),
    }))
  } finally {
    await server.stop(signal)
  }
}

async function writeCluster(directory) {
  const servers = CLUSTER_PORTS.map((port) =>
    spawnServer(
      release,
      ['--port', `${port}`, '--data', join(directory, `${port}`), '--cluster', CLUSTER_MEMBERS],
      frequentSnapshots(release),
    ),
  )
  try {
    await Promise.all(servers.map(({ ready }) => ready))
    const map = (await importFrom(release, 'fenbu/kv')).connect(`fenbu://${CLUSTER_MEMBERS}`)
    const entries = {}
    for (let number = 0; number < 50; number++) {
      const { version } = await map.put(`键-${number % 45}`, bytes(`value ${number}`))
      entries[`键-${number % 45}`] = { value: `value ${number}`, version }
    }
    await map.close()
    return { entries, ...(await withTree(`zookeeper://${CLUSTER_MEMBERS}`, writeCoordination)) }
  } finally {
    await Promise.all(servers.map((server) => server.stop()))
  }
}

async function writeRegistryCache(cacheFolder) {
  const server = spawnServer(release, ['--port', `${REGISTRY_PORT}`, '--data', join(scratch, 'registry')])
  try {
    const { openRegistry } = await importFrom(release, 'fenbu/registry')
    const registry = await openRegistry(await server.ready, { app: 'gateway', cacheFolder })
    const common = { service: 'order', host: '127.0.0.1', version: '1.2.0' }
    await registry.register({ ...common, port: 15_435 })
    await registry.register({
      ...common,
      port: 15_436,
      group: 'canary',
      weight: 5,
      zone: 'east',
      metadata: { 机房: '东' },
    })
    const reader = await openRegistry(await server.ready, { app: 'gateway', cacheFolder })
    const { instances } = await reader.watch('order').ready()
    await reader.close()
    await registry.close()
    return { instances }
  } finally {
    await server.stop()
  }
}

function writeUsers(directory) {
  for (const [name, { password, flags }] of Object.entries(USERS)) {
    const args = ['user', 'add', name, '--users', join(directory, 'users.json'), ...flags]
    execFileSync(process.execPath, [commandOf(release), ...args], { input: password })
  }
}

async function writePlainLayout(directory) {
  for (const source of ['ds0', 'ds1']) {
    const file = new Sqlite(join(directory, `${source}.db`))
    file.exec(`create table item (id integer primary key); create table tenant (id text primary key);
      create table kind (id integer primary key); create table audit (id integer primary key)`)
    file.close()
  }
  const db = await openShards(await importFrom(release, 'fenbu/dal/shards'), directory)
  for (const [table, keys] of Object.entries(SHARD_KEYS))
    for (const key of keys) await (await db.of(key)).$client.execute(`insert into ${table} values (?)`, [key])
  await db.close()
}

/** The tombstones of a session and of a library's own record. They are written in the year 2100, so that they do not expire. */
async function writeTombstones(directory) {
  const clock = mock.method(Date, 'now', () => Date.UTC(2100, 0))
  const sessions = await (await importFrom(release, 'fenbu/session')).connect(
    `sqlite:${directory}/sessions.db`,
    { namespace: 'default' },
  )
  for (const [id, data] of Object.entries({ session: { userId: 7 }, marker: { isLoggedOut: true } })) {
    await sessions.store().set(id, data)
    await sessions.store().destroy(id)
  }
  await sessions.close()
  clock.mock.restore()
}

async function writeSqlite(directory) {
  await crash(['log', 'orders', 'stock'].map((name) => `sqlite:${directory}/${name}.db`))
  forgetLogPath(directory)
}

/** The log stores its own path, which the test replaces. */
function forgetLogPath(directory) {
  const log = new Sqlite(join(directory, 'log.db'))
  log.exec(`update fenbu_log set path = ''; vacuum; pragma wal_checkpoint(truncate)`)
  log.close()
}

/** The same with the decision log in a server, which has ended the session of the killed coordinator. */
async function writeZnodeLog(directory) {
  const server = spawnServer(release, ['--port', '0', '--data', join(directory, 'data')])
  try {
    const url = await server.ready
    await crash([url, ...['orders', 'stock'].map((name) => `sqlite:${directory}/${name}.db`)])
    const client = await (await importFrom(release, 'fenbu/coordination')).connect(url)
    const hasSession = async () =>
      Object.values(await readTree(client)).some(({ stat }) => stat.ephemeralOwner !== '0')
    while (await hasSession()) await sleep(500)
    await client.close()
  } finally {
    await server.stop()
  }
}

/** The same with the decision log in MariaDB. */
async function writeMysqlLog(directory) {
  const url = await newDatabase(urls.mysql)
  await crash([url, ...['orders', 'stock'].map((name) => `sqlite:${directory}/${name}.db`)])
  return { database: new URL(url).pathname.slice(1), dump: dumpSql(url) }
}

/** A saga whose process was killed after its commit, before it had confirmed its step. */
async function writeSaga(directory) {
  const [log, orders] = ['log', 'orders'].map((name) => `sqlite:${directory}/${name}.db`)
  await runSql(orders, 'create table purchase (what text)')
  await crash([log, orders, 'after'], '../transaction/dying-buyer.mjs')
  forgetLogPath(directory)
}

/** The rules, a held lock, and messages with the client's headers: a retry, a dead letter, and one without a body. */
async function writeServerRecords(directory) {
  const server = spawnServer(release, ['--port', '0', '--data', join(directory, 'data')])
  const url = await server.ready
  await writeRules(release, url)
  const app = await connect(url, { registry: { cacheFolder: false } })
  let failures = 0
  function fail() {
    failures++
    throw new Error('缺货')
  }

  const routed = app.topic('sold', { exchange: 'shop' })
  const retried = await routed.subscribe('books', fail, { retryDelaysMs: [3_000] })
  await routed.publish('retried', { headers: { tenant: '租户' } })
  const dead = await app.queue('refunds').consume(fail, { retryDelaysMs: [] })
  await app.queue('refunds').send('dead')
  await app.queue('steps', { ordered: true }).send(undefined, { key: '订单-1' })
  while (failures < 2) await sleep(10)
  await Promise.all([retried.close(), dead.close()])

  // The lock outlasts the server, which stops first.
  const locks = (await importFrom(release, 'fenbu/lock')).connect(url, { ttlMs: 40_000 })
  await locks.lock('held')
  await app.close()
  await server.stop()
  await locks.close()
  return { process: `localhost:${process.pid}` }
}

/** A log without a snapshot: the first write to a CP data set, which sets the first version, and the window of a limiter. */
async function writeFirstWrites(directory) {
  const server = spawnServer(release, ['--port', '0', '--data', join(directory, 'data')])
  try {
    const url = await server.ready
    const dataSets = (await importFrom(release, 'fenbu/kv')).connectDataSets(url)
    const { version } = await dataSets.open('balances').put('键盘', { left: 3 })
    await dataSets.close()
    return { version, ...(await writeLimiter(release, url)) }
  } finally {
    await server.stop()
  }
}

async function writeKeyLog(directory) {
  const rpc = {
    ...(await importFrom(release, 'fenbu/rpc')),
    ...(await importFrom(release, 'fenbu/registry')),
  }
  await keyedReplies(rpc, join(directory, 'keys'), 'released')
  return { nowMs: Date.now() }
}

/** The file of a worker while it runs, which is how a crash leaves it. */
async function writeFixedWorker(directory) {
  const file = join(scratch, 'worker')
  const ids = await (await importFrom(release, 'fenbu/id')).fixedSnowflakes('order', { number: 5, file })
  const id = await ids.take()
  writeFileSync(join(directory, 'worker'), readFileSync(file))
  await ids.close()
  return { id: `${id}` }
}

async function writeCommitRecords(directory) {
  const { coordinatorRecords } = await importModule(release, 'protocols/atomic-commit/index.js')
  writeFileSync(join(directory, 'records'), coordinatorRecords.encode(COMMIT_RECORDS))
}

/** Runs a program that kills itself. */
async function crash(args, program = 'dying-coordinator.js') {
  const [, signal] = await once(fork(join(import.meta.dirname, program), [release, ...args]), 'exit')
  assert.equal(signal, 'SIGKILL')
}

/**
 * A dump has no prepared transaction. Each file therefore ends with one that has the original's name and writes the same rows.
 * `@IDENTITY@` stands for the identity of the PostgreSQL database, which a restored dump does not keep.
 */
async function writeDumps() {
  await crash([urls.postgres, urls.postgres, urls.mysql])
  const postgres = new pg.Pool({ connectionString: urls.postgres })
  const [{ gid }] = await rowsOf(
    postgres,
    'select gid from pg_prepared_xacts where database = current_database()',
  )
  const [{ id }] = await rowsOf(postgres, POSTGRES_IDENTITY)
  await writeDump('postgres.sql', {
    dump: () =>
      execFileSync('pg_dump', ['--inserts', '--no-owner', urls.postgres], { encoding: 'utf8' }).replaceAll(
        id,
        '@IDENTITY@',
      ),
    commit: () => postgres.query(`commit prepared '${gid}'`),
    begin: `commit;\nbegin;\nupdate public.account set balance = balance - 10 where name = 'transfer';`,
    prepare: `prepare transaction '${gid}';`,
  })
  await postgres.end()

  const mariadb = await mysql.createConnection(urls.mysql)
  const { hostname, port, username, pathname } = new URL(urls.mysql)
  const flags = [
    '--no-defaults',
    '-h',
    hostname,
    '-P',
    port,
    '-u',
    username,
    '--compact',
    '--skip-lock-tables',
    '--skip-extended-insert',
    '--hex-blob',
  ]
  const xid = `'${gid.split(':')[1]}','released_stock'`
  await writeDump('mariadb.sql', {
    dump: () => execFileSync('mariadb-dump', [...flags, pathname.slice(1)], { encoding: 'utf8' }),
    commit: () => mariadb.query(`xa commit ${xid}`),
    begin: `xa start ${xid};\nupdate account set balance = balance + 10 where name = 'transfer';`,
    prepare: `xa end ${xid};\nxa prepare ${xid};`,
  })
  await mariadb.end()
}

async function writeDump(name, { dump, commit, begin, prepare }) {
  const lines = () =>
    dump()
      .split('\n')
      .filter((line) => !/^(--|\\|\/\*M!|$)/.test(line))
  const before = lines()
  await commit()
  const markers = lines().filter(
    (line) => /^INSERT INTO \S*fenbu_receipt/.test(line) && !before.includes(line),
  )
  assert.equal(markers.length, 1, 'a prepared branch writes one commit marker')
  writeFileSync(join(target, name), `${[...before, begin, ...markers, prepare].join('\n')}\n`)
}
