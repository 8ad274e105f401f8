// While a replica is away, commits wait and keep their server connections. No pool may replace those without end.
import { randomUUID } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { afterAll, afterEach, beforeAll, expect, it, onTestFinished } from 'vitest'
import { openMysqlBackend } from '../../../src/session/backends/mysql.ts'
import { openPostgresBackend } from '../../../src/session/backends/postgres.ts'
import { openMysql } from '../../../src/sql/connection/mysql/index.ts'
import { openPostgres } from '../../../src/sql/connection/postgres/index.ts'
import { LocalDatabase } from '../../../src/sql/internal.ts'
import { connect, openInbox } from '../../../src/transaction/index.ts'
import { openLogEngine } from '../../../src/transaction/log/mysql/engine.ts'
import { startRealMariaDb } from '../../interop/real-mariadb.ts'
import { startRealPostgres } from '../../interop/real-postgres.ts'
import { startRelay } from '../../platform/engines/relay.ts'

const PATIENT = { timeout: 30_000, interval: 20 }
const SHORT = { timeoutMs: 300 }
const STILL_RUNS = /may still run on the server/

function closing(thing, method = 'close') {
  onTestFinished(() => thing[method]())
  return thing
}

const times = (count, action) => Promise.all(Array.from({ length: count }, action))

export async function startPostgres() {
  const server = await startRealPostgres()
  const admin = new pg.Client(server.url)
  await admin.connect()
  await admin.query('set synchronous_commit = local')
  const count = async (rows) => (await admin.query(`select 1 from ${rows}`)).rowCount
  return {
    url: server.url,
    query: (text) => admin.query(text),
    waiting: () => count(`pg_stat_activity where wait_event = 'SyncRep'`),
    async setReplicaAway(isAway) {
      const names = isAway ? 'absent' : ''
      await admin.query(`alter system set synchronous_standby_names = '${names}'`)
      await admin.query('select pg_reload_conf()')
      // The checkpointer applies the setting, and finishes a checkpoint only after its pending reload.
      const applied = `pg_settings where name = 'synchronous_standby_names' and setting = '${names}'`
      await expect.poll(() => count(applied), PATIENT).toBe(1)
      await admin.query('checkpoint')
    },
    openBackend: openPostgresBackend,
    openPool: (url, max) => new pg.Pool({ connectionString: url, max }).on('error', () => {}),
    async openEngine(url) {
      const engine = closing(await openPostgres(url))
      return (text, options) => engine.query(text, [], options)
    },
    stop: () => admin.end().then(() => server.stop()),
  }
}

export async function startMysql(build = 'debian') {
  const isMariaDb = build === 'debian'
  const semiSync = isMariaDb ? 'rpl_semi_sync_master' : 'rpl_semi_sync_source'
  const server = await startRealMariaDb(build, [
    '--log-bin=binlog',
    '--server-id=1',
    isMariaDb ? '--rpl-semi-sync-master-wait-point=AFTER_SYNC' : '--plugin-load-add=semisync_source.so',
    `--${semiSync}_timeout=600000`,
  ])
  const admin = await mysql.createConnection({ uri: server.url, multipleStatements: true })
  await admin.query('create database shop; use shop')
  const writers = `select 1 from information_schema.processlist where info rlike '^(insert|commit|xa )'`
  return {
    url: server.url.replace(/mysql$/, 'shop'),
    query: (text) => admin.query(text),
    waiting: async () => (await admin.query(writers))[0].length,
    setReplicaAway: (isAway) => admin.query(`set global ${semiSync}_enabled = ${Number(isAway)}`),
    openBackend: openMysqlBackend,
    openPool: (uri, connectionLimit) => mysql.createPool({ uri, connectionLimit }),
    async openEngine(url) {
      const engine = closing(await openMysql(url, 1))
      return (text, options) => engine.write(text, [], options)
    },
    stop: () => admin.end().then(() => server.stop()),
  }
}

/** `through` gives the URL at which fenbu reaches the server. Returns a function that gives the server. */
export function waitingCommits(start, through = (url) => url) {
  let server: Awaited<ReturnType<typeof startPostgres>>
  beforeAll(async () => {
    server = await start()
    await server.query('create table taken (n int)')
  }, 120_000)
  afterEach(async () => {
    await server.setReplicaAway(false)
    await expect.poll(server.waiting, PATIENT).toBe(0)
  })
  afterAll(() => server.stop())

  it('a session store keeps to its pool, goes on reading, and recovers', async () => {
    const url = await through(server.url)
    const record = { text: 'live', ttlMs: 600_000 }
    const options = { createTables: true, poolSize: 6 }
    await closing(await server.openBackend(url, { ...options, timeoutMs: 30_000 })).write(
      'old',
      undefined,
      record,
    )
    const backend = closing(await server.openBackend(url, { ...options, timeoutMs: 1_000 }))
    const write = () => backend.write(randomUUID(), undefined, record).then(() => 'written', String)

    await server.setReplicaAway(true)
    await times(6, write)
    await times(6, write)
    expect(await write()).toMatch(STILL_RUNS)
    expect(await server.waiting()).toBe(4)
    expect(await backend.read('old')).toMatchObject({ text: 'live' })

    await server.setReplicaAway(false)
    await expect.poll(write, PATIENT).toBe('written')
  }, 90_000)

  it('an engine opens no further connection, not even after its link has broken, and recovers', async () => {
    const relay = closing(await startRelay(await through(server.url)))
    const run = await server.openEngine(relay.url)
    const insert = (options) => run('insert into taken values (1)', options)
    await insert()

    await server.setReplicaAway(true)
    const first = insert({ timeoutMs: 600_000 }).catch((error) => error)
    await expect.poll(server.waiting, PATIENT).toBe(1)
    relay.dropConnections()
    expect(await first).toMatchObject({ outcome: 'unknown' })
    await expect(insert(SHORT)).rejects.toMatchObject({
      code: 'ENGINE_UNREACHABLE',
      outcome: 'not-executed',
      message: expect.stringMatching(STILL_RUNS),
    })
    expect(await server.waiting()).toBe(1)

    await server.setReplicaAway(false)
    await insert()
  }, 90_000)

  return () => server
}

/** The cases that do not run behind a pooler. */
export function waitingCommitsOnOneServer(serverOf, start) {
  it('an engine follows its address to a new primary while the old one still waits', async () => {
    const server = serverOf()
    const next = closing(await start(), 'stop')
    await next.query('create table taken (n int)')
    const relay = closing(await startRelay(server.url))
    const run = await server.openEngine(relay.url)
    const insert = (options) => run('insert into taken values (2)', options)
    await insert()

    await server.setReplicaAway(true)
    await expect(insert(SHORT)).rejects.toMatchObject({ outcome: 'unknown' })
    relay.moveTo(next.url)
    await insert()
    expect(await server.waiting()).toBe(1)
  }, 120_000)

  it('the branches of transactions keep to their pool, and recover', async () => {
    const server = serverOf()
    const pool = closing(server.openPool(server.url, 4), 'end')
    const folder = await mkdtemp(join(tmpdir(), 'fenbu-waiting-'))
    onTestFinished(() => rm(folder, { recursive: true, force: true }))
    const limits = { timeoutMs: 1_000, commitTimeoutMs: 200 }
    const transactions = closing(
      await connect({ log: `sqlite:${folder}/log.db`, databases: { pool }, ...limits }),
    )
    const insert = () =>
      transactions
        .run(async (tx) => (await tx.use(pool)).query('insert into taken values (3)'))
        .then(() => 'committed', String)
    await expect.poll(insert, PATIENT).toBe('committed')

    await server.setReplicaAway(true)
    for (let round = 0; round < 4; round++) await times(4, insert)
    expect(await server.waiting()).toBeGreaterThan(0)
    expect(await server.waiting()).toBeLessThanOrEqual(4)

    await server.setReplicaAway(false)
    await expect.poll(insert, PATIENT).toBe('committed')
  }, 90_000)

  it("the handlers of an inbox keep to the application's pool, and recover", async () => {
    const server = serverOf()
    const inbox = closing(await openInbox(closing(server.openPool(server.url, 4), 'end')))
    const handler = inbox.idempotent('taker', (_, tx) => tx.query('insert into taken values (5)'))
    const handle = () =>
      handler({}, { messageId: randomUUID(), signal: AbortSignal.timeout(700) }).then(() => 'handled', String)
    await expect.poll(handle, PATIENT).toBe('handled')

    await server.setReplicaAway(true)
    for (let round = 0; round < 5; round++) await times(4, handle)
    // A KILL would end the commit without its replica.
    expect(await server.waiting()).toBeGreaterThan(0)
    expect(await server.waiting()).toBeLessThanOrEqual(4)

    await server.setReplicaAway(false)
    await expect.poll(handle, PATIENT).toBe('handled')
  }, 90_000)

  it("fenbu's own statements stop taking connections of the application's pool, and recover", async () => {
    const server = serverOf()
    await server.query('create table fenbu_taken (n int)')
    const pool = closing(server.openPool(server.url, 10), 'end')
    const database = closing(await LocalDatabase.open('the test', pool, {}))
    const text = 'insert into fenbu_taken values (6)'
    const ways = [
      (signal) => database.query(text, [], signal),
      (signal) => database.ownTransaction((query) => query(text), signal),
      async (signal) => (await database.open(signal)).query(text),
    ]
    const insert = (timeoutMs, way = 0) =>
      ways[way % ways.length](AbortSignal.timeout(timeoutMs)).then(() => 'written', String)
    await times(10, () => insert(30_000))

    await server.setReplicaAway(true)
    for (let round = 0; round < 3; round++) await times(8, (_, way) => insert(700, way))
    expect(await server.waiting()).toBeLessThan(16)
    expect(await insert(30_000)).toMatch(STILL_RUNS)

    await server.setReplicaAway(false)
    await expect.poll(() => insert(30_000), PATIENT).toBe('written')
  }, 90_000)
}

export function waitingCommitsOfMysqlLog(serverOf) {
  it("the log stops taking connections of the application's pool, and recovers", async () => {
    const server = serverOf()
    const engine = closing(await openLogEngine(closing(server.openPool(server.url, 10), 'end'), 1))
    const insert = (options) =>
      engine.write('insert into taken values (4)', [], options).then(() => 'written', String)
    await times(10, () => insert())

    await server.setReplicaAway(true)
    await times(8, () => insert(SHORT))
    await times(8, () => insert(SHORT))
    expect(await insert()).toMatch(STILL_RUNS)
    expect(await server.waiting()).toBe(8)

    await server.setReplicaAway(false)
    await expect.poll(() => insert(), PATIENT).toBe('written')
  }, 90_000)
}
