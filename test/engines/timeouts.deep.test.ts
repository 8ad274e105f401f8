import pg from 'pg'
import { describe, expect, it, onTestFinished } from 'vitest'
import { openPostgres } from '../../src/engines/index.ts'
import { startRealPgBouncer } from '../interop/real-pgbouncer.ts'
import { startRealPostgres } from '../interop/real-postgres.ts'
import { mysqlTimeouts, postgresTimeouts } from './timeout-contract.ts'

describe('PostgreSQL behind PgBouncer', () =>
  postgresTimeouts(async (url) => {
    const pooler = await startRealPgBouncer(url)
    onTestFinished(() => pooler.stop())
    return pooler.url
  }))
describe('MySQL', () => mysqlTimeouts('conda'))

it('with keepsStandbyWait, cancels a wait for a lock, but not a commit that waits for its standby', async () => {
  const server = await startRealPostgres(['synchronous_standby_names=absent'])
  onTestFinished(() => server.stop())
  const admin = new pg.Client(server.url)
  await admin.connect()
  onTestFinished(() => admin.end())
  await admin.query('set synchronous_commit = local')
  await admin.query('create table decision (n int)')
  const timeOutInsert = async () => {
    await using engine = await openPostgres(server.url, { keepsStandbyWait: true })
    const inserted = engine.query('insert into decision values (1)', [], { timeoutMs: 1_000 })
    await expect(inserted).rejects.toMatchObject({ outcome: 'unknown' })
  }
  await admin.query('begin; lock table decision')
  await timeOutInsert()
  expect((await admin.query('select 1 from pg_locks where not granted')).rows).toEqual([])
  await admin.query('commit')

  await timeOutInsert()
  expect((await admin.query(`select 1 from pg_stat_activity where wait_event = 'SyncRep'`)).rowCount).toBe(1)
  expect((await admin.query('select * from decision')).rows).toEqual([])
}, 120_000)
