import { randomUUID } from 'node:crypto'
import mysql from 'mysql2/promise'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { type RealMariaDb, startRealMariaDb } from '../interop/real-mariadb.ts'
import { clientsOf } from './clients.ts'

const REFUSAL = {
  code: 'SESSION_STORE_UNAVAILABLE',
  outcome: 'not-executed',
  message: expect.stringContaining('the server is read-only'),
}

/** Tests that only the primary serves sessions, on a private MariaDB or MySQL, whose `read_only` the tests change. */
export function describeMysqlPrimary(build?) {
  let server: RealMariaDb
  let admin: mysql.Connection
  beforeAll(async () => {
    server = await startRealMariaDb(build)
    admin = await mysql.createConnection({ uri: server.url, multipleStatements: true })
    await admin.query('create user clerk@localhost')
  })
  afterAll(async () => {
    await admin?.end()
    await server?.stop()
  })

  async function newDatabase(user = 'root') {
    const name = `shop_${randomUUID().slice(0, 8)}`
    await admin.query(`create database ${name}; use ${name}; grant all on ${name}.* to clerk@localhost`)
    const url = Object.assign(new URL(server.url), { username: user, pathname: name }).href
    return clientsOf(url, { sweepIntervalMs: 0 })
  }

  const promote = () => admin.query('set global read_only = 0')
  async function demote() {
    onTestFinished(async () => void (await promote()))
    await admin.query('set global read_only = 1')
  }

  /** Records the statements of all pools. `route` can replace a statement. */
  function spyOnStatements(route = (sql, _connection) => sql) {
    const { query } = mysql.PromisePoolConnection.prototype
    const statements = []
    const spy = vi.spyOn(mysql.PromisePoolConnection.prototype, 'query').mockImplementation(function (sent) {
      statements.push(sent.sql)
      return query.call(this, { ...sent, sql: route(sent.sql, this.connection) })
    })
    onTestFinished(() => spy.mockRestore())
    return statements
  }

  test.each(['clerk', 'root'])('a read-only server serves %s no read until it is promoted', async (user) => {
    const connect = await newDatabase(user)
    const sessions = await connect()
    const { id } = await sessions.create({ userId: 7 })
    await demote()

    for (const call of [
      () => sessions.load(id),
      () => sessions.load('unknown'),
      () => sessions.listOf(7),
      () => sessions.listOf(8),
      () => sessions.destroy(id),
      () => sessions.destroyByHandle(7, sessions.handleOf(id)),
      () => sessions.destroyAllOf(7),
      () => sessions.destroyAllOf(8),
      () => connect(),
    ])
      await expect(call()).rejects.toMatchObject(REFUSAL)

    await promote()
    expect((await sessions.load(id)).data).toEqual({ userId: 7 })
    expect([await sessions.load('unknown'), await sessions.listOf(8)]).toEqual([undefined, []])
  })

  test.each(['clerk', 'root'])('a read-only server takes no write of %s', async (user) => {
    const sessions = await (await newDatabase(user))()
    const session = await sessions.create({ userId: 7 })
    await admin.query(`insert into fenbu_session values ('expired', 'v', '', null, 1)`)
    const rows = async () => (await admin.query('select * from fenbu_session order by id'))[0]
    const before = await rows()
    await demote()

    session.data.views = 1
    for (const call of [() => sessions.create({ userId: 8 }), () => session.save(), () => sessions.sweep()])
      await expect(call()).rejects.toMatchObject({
        code: REFUSAL.code,
        message: expect.stringMatching(/read.only/),
      })
    expect(await rows()).toEqual(before)
  })

  test('a write of a privileged account is not acknowledged if the server was demoted meanwhile', async () => {
    const sessions = await (await newDatabase())()
    let hasWritten = false
    spyOnStatements((sql) => {
      hasWritten ||= sql.startsWith('insert')
      return hasWritten ? sql.replace('@@read_only', '1') : sql
    })
    await expect(sessions.create()).rejects.toMatchObject({ ...REFUSAL, outcome: 'unknown' })
  })

  test('a write of an ordinary account is one statement', async () => {
    const sessions = await (await newDatabase('clerk'))()
    const statements = spyOnStatements()
    await sessions.create()
    expect(statements).toEqual([expect.stringMatching(/^insert/)])
  })

  test('the first refused read moves all connections to the new primary, and is repeated there', async () => {
    const sessions = await (await newDatabase())()
    const { id } = await sessions.create({ userId: 7 })
    const loadMany = () => Promise.all(Array.from({ length: 20 }, () => sessions.load(id)))
    const former = new Set()
    let hasFailedOver = false
    spyOnStatements((sql, connection) => {
      if (!hasFailedOver) former.add(connection)
      return hasFailedOver && former.has(connection) ? sql.replace('@@read_only', '1') : sql
    })
    await loadMany()
    expect(former.size).toBeGreaterThan(2)

    hasFailedOver = true
    expect((await sessions.load(id)).data).toEqual({ userId: 7 })
    expect(await loadMany()).not.toContain(undefined)
  })

  test('a read is one statement, which ends in "for update"', async () => {
    const connect = await newDatabase()
    const sessions = await connect()
    const statements = spyOnStatements()
    await sessions.load('unknown')
    await sessions.listOf(7)
    // The usual rule of a proxy that splits reads. A listing also reads the marker of users without an id.
    const toPrimary = expect.stringMatching(/^select .* for update$/)
    expect(statements).toEqual([toPrimary, toPrimary, toPrimary])
  })

  test('a read does not wait for the lock of a write', async () => {
    const sessions = await (await newDatabase())()
    const { id } = await sessions.create({ userId: 7 })
    onTestFinished(async () => void (await admin.query('rollback')))
    await admin.query('begin; delete from fenbu_session')
    expect((await sessions.load(id)).data).toEqual({ userId: 7 })
    expect(await sessions.listOf(7)).toHaveLength(1)
  })

  test('ten times as many callers as connections save, list and revoke while expired rows are swept', async () => {
    const connect = await newDatabase('clerk')
    const sessions = await connect({ poolSize: 4 })
    const expired = Array.from({ length: 2_500 }, (_, at) => `('old-${at}', 'v', '', 'user-${at % 9}', 1)`)
    await admin.query(`insert into fenbu_session values ${expired}`)

    const visit = async (_, at) => {
      const userId = at % 8
      const session = await sessions.create({ userId })
      await sessions.listOf(userId)
      session.data.views = 1
      await session.save()
      await sessions.destroyAllOf(userId)
      return sessions.load(session.id)
    }
    const [, ...loaded] = await Promise.all([sessions.sweep(), ...Array.from({ length: 40 }, visit)])
    expect(loaded).toEqual(new Array(40).fill(undefined))
  })
}
