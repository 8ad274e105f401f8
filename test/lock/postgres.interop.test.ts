import pg from 'pg'
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect as connectIds } from '../../src/id/index.ts'
import { connect as connectApp } from '../../src/index.ts'
import { connect, SqlFence } from '../../src/lock/index.ts'
import { examine } from '../../src/tools/cli/diagnosis/diagnosis.ts'
import { startRealPgBouncer } from '../interop/real-pgbouncer.ts'
import { sharedPostgres } from '../interop/shared-engines.ts'
import { failure } from './contract.ts'

const NOW = { timeoutMs: 0 }

function open(to) {
  const locks = connect(to)
  onTestFinished(() => locks.close())
  return locks
}

async function clientOf(connectionString, options = {}) {
  const client = new pg.Client({ connectionString, ...options })
  await client.connect()
  onTestFinished(() => client.end())
  return client
}

/** A database with two roles, each of which has a schema of its own at the front of its `search_path`. */
async function withRoles() {
  const { url } = await sharedPostgres()
  const admin = await clientOf(url)
  const roles = ['web', 'worker'].map((role) => `${new URL(url).pathname.slice(1)}_${role}`)
  for (const role of roles)
    await admin.query(`create role ${role} login; create schema authorization ${role}`)
  const [web, worker] = roles.map((username) => Object.assign(new URL(url), { username }).href)
  const schemas = async (table = 'fenbu_lock') =>
    (await admin.query('select schemaname from pg_tables where tablename = $1', [table])).rows.map(
      (row) => row.schemaname,
    )
  return { url, admin, roles, web, worker, schemas }
}

describe('a connection for locks', () => {
  it('says why the server refused it', async () => {
    const url = Object.assign(new URL((await sharedPostgres()).url), { username: 'nobody' })
    expect((await failure(open(url).lock('sku'))).message).toContain('role "nobody" does not exist')
  })

  it('cannot be a client of the application, whose rollback would free the locks', async () => {
    const postgres = await clientOf((await sharedPostgres()).url)
    const refusal = { code: 'OPTION_INVALID', message: expect.stringMatching(/rollback.*pass its URL/) }
    expect(() => connect({ postgres })).toThrow(expect.objectContaining(refusal))
    expect(() => connectIds({ postgres })).toThrow(expect.objectContaining(refusal))
    for (const target of ['lock', 'ids'])
      await expect(connectApp({ [target]: { postgres } })).rejects.toMatchObject(refusal)
  })
})

describe('the lock tables of a database', () => {
  it('are shared by its roles, once the grants that the error names have been run', async () => {
    const { admin, roles, web, worker, schemas } = await withRoles()
    await open(web).lock('sku')
    const locks = open(worker)
    const refusal = await failure(locks.lock('sku', NOW))
    expect(refusal.code).toBe('LOCK_TABLE_UNUSABLE')
    await admin.query(/"(grant .*)"/.exec(refusal.message)[1])
    expect(await failure(locks.lock('sku', NOW))).toMatchObject({ code: 'LOCK_TIMEOUT' })
    await locks.counter('orders').add(1)
    expect(await schemas()).toEqual([roles[0]])
  })

  it('are created once by roles that start together, whatever their default isolation', async () => {
    const { admin, web, worker, schemas } = await withRoles()
    await admin.query(`select pg_advisory_lock(hashtext('fenbu_lock'))`)
    const options = '?options=--default_transaction_isolation%3Dserializable'
    const starts = Promise.allSettled([web, worker].map((url) => open(url + options).ready()))
    const waiting = `select from pg_locks join pg_database on oid = database where not granted and datname = current_database()`
    await expect.poll(async () => (await admin.query(waiting)).rowCount).toBe(2)
    await admin.query('select pg_advisory_unlock_all()')
    expect((await starts).map(({ reason }) => reason?.code).sort()).toEqual([
      'LOCK_TABLE_UNUSABLE',
      undefined,
    ])
    expect(await schemas()).toHaveLength(1)
  })

  it('are refused if there are several, unless the schema is named', async () => {
    const { url, roles } = await withRoles()
    await open(`${url}?fenbu_schema=${roles[0]}`).lock('sku')
    await open(`${url}?fenbu_schema=${roles[1]}`).lock('sku', NOW)
    expect(await failure(open(url).lock('sku'))).toMatchObject({
      code: 'LOCK_TABLE_UNUSABLE',
      message: expect.stringMatching(`${roles.join(', ')}.*fenbu_schema`),
    })
    expect(() => connect(`${url}?fenbu_schema=a'b`)).toThrow(
      expect.objectContaining({ code: 'OPTION_INVALID' }),
    )
  })

  it('are found with another search_path, also in a schema whose name needs quotes', async () => {
    const { url } = await sharedPostgres()
    const client = await clientOf(url)
    await client.query(`create schema "My""Shop"`)
    const locks = open(`${url}?options=${encodeURIComponent('--search_path="My""Shop"')}`)
    await locks.lock('sku')
    expect((await client.query(`select from "My""Shop".fenbu_lock`)).rowCount).toBe(1)
    for (const each of [locks, open(url)])
      expect(await failure(each.lock('sku', NOW))).toMatchObject({ code: 'LOCK_TIMEOUT' })
  })

  it('lose the rows that were unused for a day while a session lasts, and keep those that are held', async () => {
    const { url } = await sharedPostgres()
    const [admin, locks] = [await clientOf(url), open(`${url}?options=--synchronous_commit%3Doff`)]
    const held = await locks.lock('held')
    await admin.query(`update fenbu_lock set used_at = now() - interval '3 days';
      insert into fenbu_lock select 'a recent ' || n, 1, '[]', now() from generate_series(1, 5200) n;
      insert into fenbu_lock values ('released', 1, '[]', now() - interval '3 days'),
        ('crashed', 1, '[{"id": "a", "ends": 1}]', now() - interval '3 days')`)
    const cycle = async () => (await locks.lockShared('busy')).close()
    for (let n = 0; n < 20; n++) await Promise.all(Array.from({ length: 50 }, cycle))
    const left = `select queue from fenbu_lock where queue not like 'a recent%' order by 1`
    await expect
      .poll(async () => (await admin.query(left)).rows.map(({ queue }) => queue))
      .toEqual(['lock:busy', 'lock:held'])
    expect((await admin.query('select from fenbu_lock')).rowCount).toBe(5202)
    expect(held.isHeld()).toBe(true)
  })

  it('are swept at the start through a sample, so that the first lock does not wait for a scan', async () => {
    const { url } = await sharedPostgres()
    const admin = await clientOf(url)
    await open(url).lock('held')
    await admin.query(`insert into fenbu_lock
      select repeat('q', 400) || n, 1, '[]', now() - n % 10 / 9 * interval '3 days' from generate_series(1, 30000) n`)
    await open(url).lock('first')
    const unused = async () =>
      (await admin.query(`select from fenbu_lock where used_at < now() - interval '2 days'`)).rowCount
    await expect.poll(unused).toBeLessThan(3_000)
    expect(await unused()).toBeGreaterThan(1_500)
  })
})

describe('emptied lock tables', () => {
  const TRUNCATE = 'truncate fenbu_lock, fenbu_lock_record, fenbu_lock_domain'
  const tokenOf = async (locks) => {
    const lease = await locks.lock('sku')
    await lease.close()
    return lease.token
  }

  it('get one token domain from processes that start together, which a running process adopts', async () => {
    const { url } = await sharedPostgres()
    const admin = await clientOf(url)
    const running = open(url)
    await tokenOf(running)
    await admin.query(`${TRUNCATE}; select pg_advisory_lock(hashtext('fenbu_lock'))`)

    const strict = `${url}?options=--default_transaction_isolation%3Drepeatable%5C%20read`
    const starting = Promise.all([open(strict), open(strict)].map(tokenOf))
    const waiting = `select from pg_locks join pg_database on oid = database where not granted and datname = current_database()`
    await expect.poll(async () => (await admin.query(waiting)).rowCount).toBe(2)
    await admin.query('select pg_advisory_unlock_all()')

    const tokens = [...(await starting), await tokenOf(running)]
    const { rows } = await admin.query(`select 'postgres:' || domain as domain from fenbu_lock_domain`)
    for (const { domain } of tokens) expect(rows).toEqual([{ domain }])
  })

  it('get the token domain of a running process back, whose counters start again', async () => {
    const { url } = await sharedPostgres()
    const running = open(url)
    const counter = running.counter('orders')
    const before = await tokenOf(running)
    await counter.add(5)
    await (await clientOf(url)).query(TRUNCATE)

    for (const locks of [running, open(url)]) {
      const { domain, value } = await tokenOf(locks)
      expect(domain).toBe(before.domain)
      expect(value).toBeGreaterThan(before.value)
    }
    expect(await counter.add(1)).toBe(1)
  })

  it('name the privilege that a role lacks, which it does not need before', async () => {
    const { url, admin, roles, web } = await withRoles()
    await open(url).ready()
    await admin.query(`grant select, insert, update, delete on fenbu_lock to ${roles[0]};
      grant select on fenbu_lock_domain to ${roles[0]}`)
    const running = open(web)
    await tokenOf(running)

    await admin.query(TRUNCATE)
    for (const locks of [running, open(web)])
      expect(await failure(locks.lock('sku'))).toMatchObject({
        code: 'LOCK_TABLE_UNUSABLE',
        message: expect.stringContaining('grant it insert'),
      })
    await admin.query(`grant insert on fenbu_lock_domain to ${roles[0]}`)
    await tokenOf(running)
  })
})

describe('a handover', () => {
  it('behind PgBouncer serves all waiters of several clients, and leaves no LISTEN', async () => {
    const pooler = await startRealPgBouncer((await sharedPostgres()).url, ['default_pool_size = 1'])
    onTestFinished(() => pooler.stop())
    const observer = await clientOf(pooler.url)
    const clients = [open(pooler.url), open(pooler.url), open(pooler.url)]
    const channels = []
    const buy = async (_, at) => {
      const lease = await clients[at % 3].lock('sku', { timeoutMs: 30_000 })
      channels.push(...(await observer.query('select pg_listening_channels()')).rows)
      await lease.close()
    }
    await Promise.all(Array.from({ length: 60 }, buy))
    expect(channels).toEqual([])
  })
})

describe('the fence table of a database', () => {
  it('is not created a second time in the schema of another role', async () => {
    const { admin, roles, web, worker, schemas } = await withRoles()
    const [first, second] = [await clientOf(web), await clientOf(worker)]
    const { ensureTable } = new SqlFence({ dialect: 'postgres' })
    for (const _ of [1, 2]) await first.query(ensureTable)
    await expect(second.query(ensureTable)).rejects.toThrow(`"${roles[0]}.fenbu_fence"`)
    await admin.query(
      `grant usage on schema ${roles[0]} to public; grant all on ${roles[0]}.fenbu_fence to public`,
    )
    const fence = new SqlFence({ dialect: 'postgres', table: `${roles[0]}.fenbu_fence` })
    const check = (client, value) =>
      fence.check(async (text, values) => (await client.query(text, values)).rowCount, 'sku', {
        domain: 'a',
        value,
      })
    await check(first, 2n)
    await expect(check(second, 1n)).rejects.toMatchObject({ code: 'LOCK_FENCED_OFF' })
    await admin.query(`alter table ${roles[0]}.fenbu_fence set schema public`)
    await second.query(ensureTable)
    expect(await schemas('fenbu_fence')).toEqual(['public'])
  })
})

describe('locks and counters', () => {
  it.each(['repeatable\\ read', 'serializable'])(
    'work under contention with the default isolation %s',
    async (level) => {
      const url = new URL((await sharedPostgres()).url)
      url.searchParams.set('options', `--default_transaction_isolation=${level} --synchronous_commit=off`)
      let holders = 0
      const counted = []
      const work = async (locks) => {
        for (let n = 0; n < 8; n++) {
          const lease = await locks.lock('busy', { timeoutMs: 50_000 })
          expect(++holders).toBe(1)
          await new Promise(setImmediate)
          holders--
          await lease.close()
          counted.push(await locks.counter('orders').add(1))
        }
      }
      await Promise.all([1, 2, 3, 4].map(() => work(open(url.href))))
      expect(new Set(counted).size).toBe(32)
    },
  )

  it('work, as does doctor, with global type parsers for everything but text', async () => {
    const { url } = await sharedPostgres()
    const expected = await examine(url)
    const { BOOL, INT2, INT4, INT8, JSON: JSON_, JSONB, NUMERIC, TIMESTAMPTZ } = pg.types.builtins
    for (const type of [BOOL, INT2, INT4, INT8, JSON_, JSONB, NUMERIC, TIMESTAMPTZ]) {
      const parser = pg.types.getTypeParser(type)
      onTestFinished(() => pg.types.setTypeParser(type, parser))
      pg.types.setTypeParser(type, (text) => ({ text }))
    }
    expect((await examine(url)).findings).toEqual(expected.findings)
    const locks = open(url)
    const [first, second] = [await locks.lock('sku'), locks.lock('sku')]
    expect(await failure(locks.lock('sku', NOW))).toMatchObject({ code: 'LOCK_TIMEOUT' })
    await first.close()
    expect((await second).token.value).toBeGreaterThan(first.token.value)
    await (await second).close()
    expect(await locks.counter('orders').add(1)).not.toEqual(await locks.counter('orders').add(1))
  })
})
