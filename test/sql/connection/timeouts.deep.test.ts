import pg from 'pg'
import { describe, expect, it, onTestFinished } from 'vitest'
import { openPostgresBackend } from '../../../src/session/backends/postgres.ts'
import { openPostgres } from '../../../src/sql/connection/postgres/index.ts'
import { startRealPgBouncer } from '../../interop/real-pgbouncer.ts'
import { startRealPostgres } from '../../interop/real-postgres.ts'
import { mysqlTimeouts, postgresTimeouts } from './timeout-contract.ts'

describe('PostgreSQL behind PgBouncer', () =>
  postgresTimeouts(async (url) => {
    const pooler = await startRealPgBouncer(url)
    onTestFinished(() => pooler.stop())
    return pooler.url
  }))
describe('MySQL', () => mysqlTimeouts('conda'))

describe('PostgreSQL with a synchronous standby that does not answer', () => {
  const PATIENT = { timeout: 30_000, interval: 20 }

  async function start() {
    const server = await startRealPostgres()
    onTestFinished(() => server.stop())
    const admin = new pg.Client(server.url)
    await admin.connect()
    onTestFinished(() => admin.end())
    await admin.query('set synchronous_commit = local')
    await admin.query('create table taken (n int)')
    const count = async (rows) => (await admin.query(`select 1 from ${rows}`)).rowCount
    const standbyWaits = () => count(`pg_stat_activity where wait_event = 'SyncRep'`)
    return {
      url: server.url,
      admin,
      count,
      standbyWaits,
      /** Connections that are open already must notice the standby too. */
      async requireStandby() {
        await admin.query(`alter system set synchronous_standby_names = 'absent'`)
        await admin.query('select pg_reload_conf()')
        // The checkpointer applies the setting, and finishes a checkpoint only after its pending reload.
        await expect.poll(() => count(`pg_settings where setting = 'absent'`), PATIENT).toBe(1)
        await admin.query('checkpoint')
      },
    }
  }

  it('neither acknowledges nor shows a commit at its timeout, or at close', async () => {
    const { url, count, standbyWaits, requireStandby } = await start()
    const engine = await openPostgres(url)
    await engine.ready()
    await requireStandby()
    await expect(engine.query('insert into taken values (1)', [], { timeoutMs: 500 })).rejects.toMatchObject({
      outcome: 'unknown',
    })
    const second = await openPostgres(url)
    const inserted = second
      .query('insert into taken values (1)', [], { timeoutMs: 600_000 })
      .catch((error) => error)
    await expect.poll(standbyWaits, PATIENT).toBe(2)
    await Promise.all([engine.close(), second.close()])
    expect(await inserted).toMatchObject({ outcome: 'unknown' })
    expect([await standbyWaits(), await count('taken')]).toEqual([2, 0])
  }, 120_000)

  it('does not show the timed-out write of a session to a retry', async () => {
    const { url, admin, standbyWaits, requireStandby } = await start()
    const backend = await openPostgresBackend(url, { timeoutMs: 2_000, createTables: true, poolSize: 10 })
    const version = await backend.write('key', undefined, { text: 'live', ttlMs: 600_000 })
    await requireStandby()
    await expect(backend.write('key', version, { text: 'ended', ttlMs: 600_000 })).rejects.toThrow(
      /no answer/,
    )
    await backend.close()
    expect(await standbyWaits()).toBe(1)
    expect((await admin.query('select record from fenbu_session')).rows).toEqual([{ record: 'live' }])
  }, 120_000)

  it('ends a wait for a lock, and no wait for the standby, with client_connection_check_interval', async () => {
    const { url, admin, count, standbyWaits, requireStandby } = await start()
    await admin.query(`alter role current_user set client_connection_check_interval = '50ms'`)
    await requireStandby()
    const timeOut = async (text) => {
      await using engine = await openPostgres(url)
      await expect(engine.query(text, [], { timeoutMs: 500 })).rejects.toMatchObject({ outcome: 'unknown' })
    }
    await timeOut('insert into taken values (1)')
    await timeOut('begin; lock table taken')
    await expect.poll(() => count('pg_locks where not granted'), PATIENT).toBe(0)
    expect([await standbyWaits(), await count('taken')]).toEqual([1, 0])
  }, 120_000)
})
