// The behaviour that only the locks on MySQL and MariaDB have. contract.ts has the behaviour of all engines.
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect as connectIds } from '../../src/id/index.ts'
import { connect as connectApp } from '../../src/index.ts'
import { openEngine } from '../../src/lock/connect.ts'
import { connect } from '../../src/lock/index.ts'
import { LOCK_DEFAULTS } from '../../src/lock/options.ts'
import { QueueLocks } from '../../src/lock/recipes/queue-locks.ts'
import { MysqlEngine } from '../../src/sql/connection/mysql/engine.ts'
import { FaultProxy } from '../../src/testing/fault-proxy.ts'
import { openDecisionLog } from '../../src/transaction/log/open.ts'
import { startProxySql } from '../interop/proxy-sql.ts'
import { startRelay } from '../platform/engines/relay.ts'
import { failure } from './contract.ts'
import { accountOn, operatorOf, queryOnce } from './mysql-servers.ts'

const NOW = { timeoutMs: 0 }
const PATIENT = { timeoutMs: 60_000 }
const HOUR_MS = 3_600_000
/** Each pair is equal in a usual collation, or in latin1. */
const SIMILAR_NAMES = [
  'sku',
  'SKU',
  'skü',
  'sku ',
  'sku  ',
  '键',
  '盘',
  '?',
  '😀',
  '😁',
  "'\\$1",
  '键'.repeat(200),
  `${'键'.repeat(199)}盘`,
]

const own = (queue, id = queue) => ({ queue, entry: { id, kind: 'exclusive' } })

export function open(url, options = {}) {
  const locks = connect(url, { timeoutMs: 60_000, ttlMs: 60_000, ...options })
  onTestFinished(() => locks.close())
  return locks
}

export async function tokenOf(locks, name = 'sku') {
  const lease = await locks.lock(name)
  await lease.close()
  return lease.token
}

async function sessionWith(url, entries = []) {
  const engine = openEngine(url, undefined)
  onTestFinished(() => engine.close())
  const session = await engine.open(HOUR_MS)
  onTestFinished(() => session.close())
  await Promise.all(entries.map(({ queue, entry }) => session.enqueue(queue, entry)))
  return session
}

/** Runs `work` after the next statement that appends to a journal, before its result is read. */
function afterNextAppend(work) {
  const { write } = MysqlEngine.prototype
  const spy = vi.spyOn(MysqlEngine.prototype, 'write').mockImplementation(async function (text, ...rest) {
    if (!text.startsWith('insert into fenbu_lock ')) return await write.call(this, text, ...rest)
    spy.mockRestore()
    const result = await write.call(this, text, ...rest)
    await work()
    return result
  })
  onTestFinished(() => spy.mockRestore())
}

export function describeMysqlLocks(engineName, newDatabase) {
  async function database() {
    const { url } = await newDatabase()
    const sql = await operatorOf(url)
    const longestJournal = async () =>
      Number((await sql('select max(length(journal)) as bytes from fenbu_lock'))[0].bytes)
    return { url, sql, longestJournal }
  }

  describe(`the statements of locks on ${engineName}`, () => {
    it('are shared by concurrent locks on many keys', async () => {
      const proxy = await startProxySql((await newDatabase()).url)
      const locks = open(proxy.url, { ttlMs: HOUR_MS })
      await tokenOf(locks)
      proxy.statements.length = 0

      const leases = await Promise.all(Array.from({ length: 200 }, (_, at) => locks.lock(`sku/${at}`)))
      await Promise.all(leases.map((lease) => lease.close()))
      const onQueues = proxy.statements.filter((sql) => sql.includes('journal'))
      expect(onQueues.map((sql) => /insert|select/.exec(sql)[0])).toEqual(['insert', 'select', 'insert'])
    })

    it('reach only the primary behind a proxy, as do those of counters, ids and the registry', async () => {
      const proxy = await startProxySql((await newDatabase()).url)
      const app = await connectApp(proxy.url, PATIENT)
      onTestFinished(() => app.close())

      const held = await app.lock('sku')
      const waiting = app.lock('sku')
      await held.close()
      expect((await waiting).token.value).toBeGreaterThan(held.token.value)
      const counter = app.locks.counter('orders')
      expect([await counter.add(2), await counter.add(3)]).toEqual([2, 5])
      expect((await app.ids('order')).next()).toBeGreaterThan(0n)
      await app.registry.register({ service: 'order', host: '127.0.0.1', port: 7001 })
      expect((await app.registry.watch('order').ready()).instances).toHaveLength(1)
      expect(await app.registry.services()).toEqual(['order'])

      await app.close()
      expect(proxy.replicaReads).toEqual([])
    })
  })

  describe(`a lock on ${engineName}`, () => {
    it('that two clients keep busy also goes to a distant one, whose renewals all succeed', async () => {
      const { url } = await newDatabase()
      const proxy = await FaultProxy.open({ host: '127.0.0.1', port: Number(new URL(url).port) })
      onTestFinished(() => proxy.close())
      const distantUrl = Object.assign(new URL(url), { port: proxy.address.port }).href
      const [distant, reader] = [open(distantUrl), await sessionWith(distantUrl)]
      await distant.ready()
      proxy.delay(10)

      const tokens = []
      let holders = 0
      const hold = async (locks) => {
        const lease = await locks.lock('hot')
        expect(++holders).toBe(1)
        tokens.push(lease.token.value)
        await new Promise(setImmediate)
        holders--
        await lease.close()
      }
      let isOver = false
      const keepBusy = (work) =>
        [open(url), open(url)].map(async (locks) => {
          while (!isOver) await work(locks)
        })
      const busy = keepBusy(hold)
      for (const _ of [1, 2, 3]) await hold(distant)

      // Readers do not wait for the distant one, so they change its row between any two of its statements.
      const shared = { queue: 'lock:shared', entry: { id: 'distant', kind: 'shared' } }
      await reader.enqueue(shared.queue, shared.entry)
      busy.push(...keepBusy(async (locks) => (await locks.lockShared('shared')).close()))
      const renewals = []
      for (const _ of [1, 2, 3, 4, 5]) renewals.push(await reader.renewEntries([shared])[0])
      isOver = true
      await Promise.all(busy)

      expect(renewals).toEqual([true, true, true, true, true])
      expect(tokens).toEqual([...new Set(tokens)].sort())
    })

    it('goes to a try-lock that was refused just before the release', async () => {
      const { url } = await newDatabase()
      const [held, locks] = [await open(url).lock('sku'), open(url)]
      await locks.ready()
      afterNextAppend(() => held.close())
      expect((await locks.lock('sku', NOW)).token.value).toBeGreaterThan(held.token.value)
      expect(await failure(open(url).lock('sku', NOW))).toMatchObject({ code: 'LOCK_TIMEOUT' })
    })

    it('is not kept by a waiter that gives up while the try-lock beside it is repeated', async () => {
      const { url } = await newDatabase()
      const [held, locks] = [await open(url).lock('sku'), open(url, { ttlMs: 600_000 })]
      await locks.ready()
      const request = new AbortController()
      afterNextAppend(() => held.close().then(() => request.abort()))
      const waiting = failure(locks.lockShared('sku', { signal: request.signal }))
      await (await locks.lockShared('sku', NOW)).close()
      expect(await waiting).toBe(request.signal.reason)
      expect((await open(url).lock('sku')).isHeld()).toBe(true)
    })

    it('is granted with ssl-mode=PREFERRED after an outage at the start', async () => {
      const relay = await startRelay((await newDatabase()).url)
      onTestFinished(() => relay.close())
      relay.refuseConnections()
      const locks = open(`${relay.url}?ssl-mode=PREFERRED`)
      expect(await failure(locks.lock('sku'))).toMatchObject({ code: 'LOCK_UNREACHABLE' })
      relay.acceptConnections()
      expect((await locks.lock('sku')).isHeld()).toBe(true)
    })

    it('is requested again if its row is lost before the result is read', async () => {
      const { url, sql } = await database()
      const locks = open(url)
      await locks.ready()
      afterNextAppend(() => sql('delete from fenbu_lock'))
      await locks.lock('sku')
      expect(await failure(open(url).lock('sku', NOW))).toMatchObject({ code: 'LOCK_TIMEOUT' })
    })

    it('differs from one with a similar name, also in a database with latin1 as its default', async () => {
      const { url, sql } = await database()
      await sql('alter database character set latin1')
      const [locks, other] = [open(url), open(`${url}?charset=latin1_swedish_ci`)]
      await Promise.all(SIMILAR_NAMES.map((name) => locks.lock(name, NOW)))
      for (const [at, name] of SIMILAR_NAMES.entries()) {
        expect(await failure(other.lock(name, NOW)), name).toMatchObject({ code: 'LOCK_TIMEOUT' })
        expect([await locks.counter(name).add(at + 1), await other.counter(name).add(1)]).toEqual([
          at + 1,
          at + 2,
        ])
      }
      expect(await locks.workerNumber('键'.repeat(190), { count: 1, layout: '盘' })).toMatchObject({
        number: 0,
      })
    })
  })

  describe(`the journal of a row on ${engineName}`, () => {
    it('stays small under refused try-locks and renewals', async () => {
      const { url, longestJournal } = await database()
      const held = own('lock:sku')
      const [holder, others] = [await sessionWith(url, [held]), [open(url), open(url)]]
      for (let round = 0; round < 30; round++) await holder.renewEntries([held])[0]
      expect(await longestJournal()).toBeLessThan(1_500)

      const refuse = async (locks) => {
        for (let round = 0; round < 30; round++) await failure(locks.lock('sku', NOW))
      }
      await Promise.all(others.map(refuse))
      expect(await longestJournal()).toBeLessThan(1_500)
      expect(await holder.list(held.queue)).toMatchObject([held.entry])
    })

    it('is not compacted by a process that has read other lines', async () => {
      const { url, sql } = await database()
      const [lost, next] = [own('sku', 'lost'), own('sku', 'next')]
      const [stale, other] = [await sessionWith(url, [lost]), await sessionWith(url)]
      // A process keeps the compaction of what it has read for its next write.
      await sql('update fenbu_lock set journal = repeat(journal, 20)')
      await stale.list('sku')

      // A failover has rewound the journal, and another process has continued it.
      await sql(`update fenbu_lock set journal = ''`)
      await other.enqueue(next.queue, next.entry)
      await sql('update fenbu_lock set journal = repeat(journal, 30)')
      expect(await stale.renewEntries([lost])[0]).toBe(false)
      expect(await other.list('sku')).toMatchObject([next.entry])
    })
  })

  describe(`the lock tables on ${engineName}`, () => {
    it('lose the rows that were unused for a day, and keep the others', async () => {
      const { url, sql } = await database()
      const locks = open(url)
      const [before] = [await tokenOf(locks, 'unused'), await tokenOf(locks, 'recent')]
      await locks.lock('held', { ttlMs: 72 * HOUR_MS })
      const crashed = Array.from({ length: 1_200 }, (_, at) => [`lock:crashed ${at}`, '', 1])
      await sql('insert into fenbu_lock values ?', [crashed])
      await sql('update fenbu_lock set delete_ms = delete_ms - if(queue = ?, 23, 48) * ?', [
        'lock:recent',
        HOUR_MS,
      ])

      const starting = open(url)
      await starting.ready()
      const left = async () =>
        (await sql('select queue from fenbu_lock order by 1')).map(({ queue }) => `${queue}`)
      await expect.poll(left).toEqual(['lock:held', 'lock:recent'])
      expect((await tokenOf(starting, 'unused')).value).toBeGreaterThan(before.value)
    })

    it('get the token domain of a running process back after they were emptied', async () => {
      const { url, sql } = await database()
      const running = open(url)
      const before = await tokenOf(running)
      await sql('truncate fenbu_lock; truncate fenbu_lock_domain')
      for (const locks of [running, open(url)]) {
        const { domain, value } = await tokenOf(locks)
        expect(domain).toBe(before.domain)
        expect(value).toBeGreaterThan(before.value)
      }
    })

    it('are created again by a running process after they were dropped', async () => {
      const { url, sql } = await database()
      const running = open(url, { ttlMs: 1_000 })
      const before = await tokenOf(running)
      await running.counter('orders').add(5)
      await sql('drop table fenbu_lock, fenbu_lock_domain, fenbu_id')

      const { domain, value } = await vi.waitFor(() => tokenOf(running), 20_000)
      expect(domain).toBe(before.domain)
      expect(value).toBeGreaterThan(before.value)
      expect(await running.counter('orders').add(1)).toBe(1)
    })

    it('get one token domain from processes that start together', async () => {
      const { url } = await newDatabase()
      const tokens = await Promise.all([1, 2, 3, 4].map(() => tokenOf(open(url))))
      expect(new Set(tokens.map(({ domain }) => domain)).size).toBe(1)
    })

    it('serve an account without CREATE once they exist, and name what it lacks before', async () => {
      const account = await accountOn(await newDatabase())
      const url = account.rootUrl
      await account.grant('select on *')
      const missing = {
        code: 'ENGINE_TABLE_MISSING',
        message: expect.stringContaining('fenbu schema migrate'),
      }
      expect(await failure(open(account.url).lock('sku'))).toMatchObject(missing)
      expect(await failure(open(url, { createTables: false }).lock('sku'))).toMatchObject(missing)

      await open(url).counter('orders').add(1)
      const locks = open(account.url)
      expect(await failure(locks.lock('sku'))).toMatchObject({
        code: 'LOCK_TABLE_UNUSABLE',
        message: expect.stringContaining('INSERT'),
      })

      for (const table of ['fenbu_lock', 'fenbu_id'])
        await account.grant(`insert, update, delete on ${table}`)
      await tokenOf(locks)
      expect(await locks.counter('orders').add(1)).toBe(2)
      expect(await locks.workerNumber('order', { count: 1 })).toMatchObject({ number: 0 })
    })
  })

  describe(`a row that an operator keeps locked on ${engineName}`, () => {
    it('fails no request for another row, and serves its own once it is free', async () => {
      const { url, sql } = await database()
      const entries = [own('a'), own('blocked'), own('z')]
      const write = vi.spyOn(MysqlEngine.prototype, 'write')
      onTestFinished(() => write.mockRestore())
      const session = await sessionWith(url, entries)
      await sql(`begin; select 1 from fenbu_lock where queue = 'blocked' for update`)

      write.mockClear()
      const [before, blocked, after] = session.renewEntries(entries)
      expect([await before, await after]).toEqual([true, true])

      // The other rows have waited for one lock timeout, and not for one in each half of their statement.
      const name = `x'${Buffer.from('z').toString('hex')}' as name`
      expect(write.mock.calls.filter(([text]) => text.includes(name))).toHaveLength(2)

      const waiting = session.enqueue('blocked', own('blocked', 'waiter').entry)
      const settled = Promise.allSettled([blocked, waiting])
      expect((await session.enqueue('new', own('new').entry)).entries).toHaveLength(1)
      expect(await session.list('blocked')).toHaveLength(1)

      await sql('commit')
      await settled
      await session.enqueue('blocked', own('blocked', 'waiter').entry)
      expect(await session.renewEntries([entries[1]])[0]).toBe(true)
      expect(await session.list('blocked')).toMatchObject([{ id: 'blocked' }, { id: 'waiter' }])
    })
  })

  describe(`counters and worker ids of locks on ${engineName}`, () => {
    it('wait for a connection of their pool if the account may open no more', async () => {
      const { url, rootUrl, grant } = await accountOn(await newDatabase())
      await grant('all on *')
      const { username } = new URL(url)
      await queryOnce(
        rootUrl,
        `alter user ${username}@'%', ${username}@localhost with max_user_connections 5`,
      )
      const locks = open(url)
      await locks.counter('first').add(1)
      const sums = await Promise.all(Array.from({ length: 20 }, (_, at) => locks.counter(`${at}`).add(1)))
      expect(sums).toEqual(Array(20).fill(1))
    })

    it('name the remedy if the account may not create fenbu_id', async () => {
      const { url, rootUrl, grant } = await accountOn(await newDatabase())
      await open(rootUrl).ready()
      await grant('select, insert, update, delete on *')
      expect(await failure(open(url).workerNumber('order'))).toMatchObject({
        code: 'LOCK_TABLE_UNUSABLE',
        message: expect.stringContaining('fenbu schema migrate'),
      })
    })

    it('are in fenbu_id, and never collide with those of fenbu/id', async () => {
      const { url, sql } = await database()
      const [locks, sources] = [open(url), connectIds(url)]
      onTestFinished(() => sources.close())

      const [counter, strict] = [locks.counter('strict/order'), sources.strict('order')]
      const taken = await Promise.all([1, 2, 3].flatMap(() => [counter.add(1), strict.take().then(Number)]))
      expect(taken.sort()).toEqual([1, 2, 3, 4, 5, 6])

      const options = { layout: { workerBits: 1 } }
      const first = await locks.workerNumber('order', { count: 2 })
      await first.reserve(Date.now() + 600_000)
      expect((await sources.snowflakes('order', options)).status.worker).toBe(1 - first.number)
      expect(await failure(locks.workerNumber('order', { count: 2, ...NOW }))).toMatchObject({
        code: 'LOCK_TIMEOUT',
      })

      // A worker id without a reservation is free for fenbu/id, which fences off its holder.
      const unreserved = await Promise.all([1, 2].map(() => locks.workerNumber('user', { count: 2 })))
      const { worker } = (await sources.snowflakes('user', options)).status
      const fencedOff = unreserved.find(({ number }) => number === worker)
      expect(await failure(fencedOff.reserve(Date.now() + 1_000))).toMatchObject({ code: 'LOCK_LOST' })

      const tables = (await sql('show tables')).flatMap(Object.values)
      expect(tables.sort()).toEqual(['fenbu_id', 'fenbu_lock', 'fenbu_lock_domain'])
    })
  })
}

/** These cases change global settings, so they need a private server. */
export function describeMysqlSettings(engineName, newDatabase) {
  /** Changes a global setting until the end of the test. */
  async function setGlobal(url, name, value) {
    const [{ before }] = await queryOnce(url, `select @@global.${name} as \`before\``)
    await queryOnce(url, `set global ${name} = ?`, [value])
    onTestFinished(() => queryOnce(url, `set global ${name} = ?`, [before]))
  }

  describe(`a server of ${engineName}`, () => {
    it('with autocommit off and unusual defaults commits locks, counters and registrations', async () => {
      const { url } = await newDatabase()
      await setGlobal(url, 'autocommit', 0)
      await setGlobal(url, 'sql_mode', 'ANSI,NO_BACKSLASH_ESCAPES,HIGH_NOT_PRECEDENCE')
      await setGlobal(url, 'time_zone', '+08:00')
      const [app, other] = [await connectApp(url, PATIENT), await connectApp(url, PATIENT)]
      onTestFinished(() => Promise.all([app.close(), other.close()]))

      const held = await app.lock('sku')
      expect(await failure(other.lock('sku', NOW))).toMatchObject({ code: 'LOCK_TIMEOUT' })
      const waiting = other.lock('sku', PATIENT)
      await held.close()
      expect((await waiting).token.value).toBeGreaterThan(held.token.value)
      for (const [at, { locks }] of [app, other, app].entries())
        expect(await locks.counter('orders').add(1)).toBe(at + 1)

      const watch = other.registry.watch('order')
      await watch.ready()
      const { instance } = await app.registry.register({ service: 'order', host: '127.0.0.1', port: 7001 })
      await expect.poll(() => watch.current.instances).toEqual([instance])
    })

    it('with sql_safe_updates deletes finished sagas', async () => {
      const { url } = await newDatabase()
      await setGlobal(url, 'sql_safe_updates', 1)
      const log = await openDecisionLog(url, [], 10_000)
      onTestFinished(() => log.close())
      const gids = ['a/1/1', 'a/1/2', 'a/1/3']
      for (const gid of gids)
        await log.sagas.add(gid, [{ number: 1, name: 'take', input: '1', hasConfirm: false }])
      await Promise.all(gids.map((gid) => log.sagas.forget(gid)))
      expect(await log.sagas.gids(10)).toEqual([])
    })

    it('that is read-only grants no lock, even to an administrator, and an election waits for it', async () => {
      const { url } = await newDatabase()
      await open(url).ready()
      await setGlobal(url, 'read_only', 1)

      const engine = openEngine(url, undefined)
      await using locks = new QueueLocks(engine, LOCK_DEFAULTS)
      const error = await failure(locks.lead('job', async () => {}))
      expect(error).toMatchObject({ code: 'LOCK_UNREACHABLE', message: expect.stringContaining('read-only') })
      expect(engine.awaitsPrimary(error.cause)).toBe(true)
    })

    it('that does not sync its commits gives locks, but no counters and no worker ids', async () => {
      const { url } = await newDatabase()
      await setGlobal(url, 'innodb_flush_log_at_trx_commit', 2)
      const locks = open(url)
      await tokenOf(locks)
      for (const call of [() => locks.counter('orders').add(1), () => locks.workerNumber('order')])
        expect(await failure(call())).toMatchObject({ code: 'LOCK_NOT_FENCED' })
    })
  })
}
