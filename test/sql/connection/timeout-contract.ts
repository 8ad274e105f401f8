// A statement that has timed out ends on the server too.
import mysql from 'mysql2/promise'
import pg from 'pg'
import { expect, it, onTestFinished } from 'vitest'
import { openMysqlBackend } from '../../../src/session/backends/mysql.ts'
import { openPostgresBackend } from '../../../src/session/backends/postgres.ts'
import { openMysql } from '../../../src/sql/connection/mysql/index.ts'
import { openPostgres } from '../../../src/sql/connection/postgres/index.ts'
import { sharedMariaDb, sharedPostgres } from '../../interop/shared-engines.ts'

const PATIENT = { timeout: 30_000, interval: 20 }
const SHORT = { timeoutMs: 300, createTables: true }
const record = (text) => ({ text, ttlMs: 600_000 })

function closing(thing, method = 'close') {
  onTestFinished(() => thing[method]())
  return thing
}

/** Stores a session, blocks it, and repeats a write until one has reached the server and timed out there. */
async function timeOutWrite(open, url, { block, isTimeout }) {
  const version = await closing(await open(url, { ...SHORT, timeoutMs: 30_000 })).write(
    'key',
    undefined,
    record('old'),
  )
  await block()
  const backend = closing(await open(url, SHORT))
  await expect
    .poll(() => backend.write('key', version, record('new')).catch(String), PATIENT)
    .toMatch(isTimeout)
}

/** `through` gives the URL at which fenbu reaches a database. */
export function postgresTimeouts(through) {
  async function start() {
    const { url } = await sharedPostgres()
    const admin = closing(new pg.Client(url), 'end')
    await admin.connect()
    const waiters = `select 1 from pg_locks join pg_database on oid = database where datname = current_database() and not granted`
    return {
      admin,
      url: await through(url),
      untilWaiting: (count) =>
        expect.poll(async () => (await admin.query(waiters)).rowCount, PATIENT).toBe(count),
    }
  }

  it('cancels the write of a session', async () => {
    const { url, admin, untilWaiting } = await start()
    const block = () => admin.query('begin; lock table fenbu_session')
    await timeOutWrite(openPostgresBackend, url, { block, isTimeout: /no answer within/ })
    await untilWaiting(0)
    expect((await admin.query('select record from fenbu_session')).rows).toEqual([{ record: 'old' }])
  }, 90_000)

  it('cancels a statement of one connection at its timeout, and at close', async () => {
    const { url, admin, untilWaiting } = await start()
    await admin.query('create table blocked (n int)')
    await admin.query('begin; lock table blocked')
    const engine = closing(await openPostgres(url))
    const insert = (timeoutMs) => engine.query('insert into blocked values ($1)', [1], { timeoutMs })
    await expect(insert(300)).rejects.toMatchObject({ code: 'ENGINE_UNREACHABLE', outcome: 'unknown' })
    await untilWaiting(0)
    const inserted = insert(600_000).catch((error) => error)
    await untilWaiting(1)
    await engine.close()
    await untilWaiting(0)
    expect(await inserted).toBeInstanceOf(Error)
  }, 90_000)
}

export function mysqlTimeouts(build?) {
  it('ends the write of a session', async () => {
    const { url } = await sharedMariaDb(build)
    const admin = closing(await mysql.createConnection(url), 'end')
    const block = async () => {
      await admin.query('begin')
      await admin.query('select * from fenbu_session for update')
    }
    await timeOutWrite(openMysqlBackend, url, {
      block,
      isTimeout: /no answer within|max_statement_time|Lock wait/,
    })
    const writers = `select 1 from information_schema.processlist where db = database() and info like 'update%'`
    // Shorter than the server's default of 50 s for a row lock.
    await expect.poll(async () => (await admin.query(writers))[0], PATIENT).toEqual([])
  }, 90_000)

  it("ends an engine's statement that waits for a row, and never sends one that was aborted in the queue", async () => {
    const { url } = await sharedMariaDb(build)
    const admin = closing(await mysql.createConnection(url), 'end')
    await admin.query('create table blocked (n int primary key)')
    await admin.query('begin')
    await admin.query('insert into blocked values (1)')
    const engine = closing(await openMysql(url, 1))
    const insert = (n, options) =>
      engine
        .write('insert into blocked values ($1)', [n], { timeoutMs: 30_000, ...options })
        .catch((error) => error)

    const controller = new AbortController()
    const inserts = [insert(1), insert(2, { signal: controller.signal })]
    controller.abort()
    expect(await Promise.all(inserts)).toMatchObject([
      { code: 'ENGINE_REFUSED', outcome: 'not-executed' },
      { name: 'AbortError' },
    ])
    await admin.query('rollback')
    expect(await engine.read('select n from blocked')).toEqual([])
  }, 90_000)
}
