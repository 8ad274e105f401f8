import { expect, it, onTestFinished, vi } from 'vitest'
import { connect as connectIds } from '../../src/id/index.ts'
import { connect } from '../../src/index.ts'
import { connect as connectLocks, SqlFence } from '../../src/lock/index.ts'
import { NacosEngine, registerInstances, replaceConfig } from '../../src/platform/engines/nacos/index.ts'
import { openRegistry } from '../../src/registry/index.ts'
import { connect as connectSessions } from '../../src/session/index.ts'
import { connect as connectTransactions, openSqlite } from '../../src/transaction/index.ts'
import { startNacosStandIn } from '../nacos/stand-in.ts'
import { closing, openDatabase } from '../sql/clients/databases.ts'
import { fenbu } from '../tools/cli/command-line.ts'
import { openSql, runSql } from './engine-dump.js'
import { recorded, releasesWith } from './fixture-directory.ts'
import { releasesSince } from './released-build.js'
import { dumpsOf, engineWith, expectLastPermit, expectRules } from './restored-engine.ts'
import { checkFence, FAR_FUTURE_MS, INSTANCES } from './stored-state.js'

const timeoutMs = 60_000

/** Moves the times in a text, in milliseconds and in microseconds, from the time of a dump to now. */
function withTimesMoved(text, dumpMs) {
  const elapsedMs = Date.now() - dumpMs
  return text.replace(/\b\d{13}(?=(\d{3})?\b)/g, (ms) => `${Number(ms) + elapsedMs}`)
}

async function expectInstances(url) {
  await using registry = await openRegistry(url, { cacheFolder: false })
  const watch = registry.watch('订单')
  await expect
    .poll(() => watch.current?.instances.toSorted((one, other) => one.weight - other.weight))
    .toMatchObject(INSTANCES)
}

it.each(dumpsOf('ids'))('the ids of %s continue in %s', async (_, engine, { dump }) => {
  await using sources = connectIds(await engineWith(engine, dump))
  expect(await sources.strict('released-order').take({ timeoutMs })).toBe(4n)
})

it.each(dumpsOf('locks'))(
  'the fencing tokens, counters and worker ids of %s continue in %s',
  async (_, engine, { dump, domain, token, reservedMs }) => {
    await using locks = connectLocks(await engineWith(engine, dump), { timeoutMs })
    expect(await locks.counter('released-invoice').add(1)).toBe(42)
    await using worker = await locks.workerNumber('released-order', { count: 1 })
    expect(worker.freeFromMs).toBe(reservedMs)

    // The tokens of etcd are its own revisions, which a dump does not keep.
    if (engine === 'etcd') return
    await using lease = await locks.lock('released-sku')
    expect(lease.token.domain).toBe(domain)
    expect(lease.token.value).toBeGreaterThan(BigInt(token))
  },
)

it.each(dumpsOf('fences'))('a fence of %s in %s refuses an earlier token', async (_, dialect, { dump }) => {
  const { client, close } = openSql(await engineWith(dialect, dump))
  onTestFinished(close)
  const check = (domain, value) => checkFence(new SqlFence({ dialect }), client, { domain, value })
  await expect(check('released', 4n)).rejects.toMatchObject({ code: 'LOCK_FENCED_OFF' })
  await expect(check('other', 6n)).rejects.toMatchObject({ code: 'LOCK_FENCED_OFF' })
  await check('released', 5n)
})

it.each(releasesWith('mysql-live-rows'))(
  'a lock and instances of %s stay in force in MariaDB',
  async (release) => {
    const { dump, nowMs } = recorded(release, 'mysql-live-rows')
    const url = await engineWith('mysql', dump)
    await runSql(url, `update fenbu_registry set expires_ms = ${FAR_FUTURE_MS}`)
    await expectInstances(url)

    const [{ journal }] = await runSql(url, `select journal from fenbu_lock where queue = 'lock:held'`)
    const moved = withTimesMoved(`${journal}`, nowMs)
    await runSql(url, `update fenbu_lock set journal = '${moved}', delete_ms = ${FAR_FUTURE_MS}`)
    await using locks = connectLocks(url)
    await locks.ready()
    await expect(locks.lock('held', { timeoutMs: 0 })).rejects.toMatchObject({ code: 'LOCK_TIMEOUT' })
    if (releasesSince('f7a939bc').includes(release))
      expect((await fenbu('locks', 'held', '--url', url)).stdout).toMatch(/localhost:\d+/)
  },
)

it.each(dumpsOf('held-locks'))(
  'the entry of a lock of %s in %s names its process',
  async (_, engine, { dump, nowMs, process }) => {
    const url = await engineWith(engine, JSON.parse(withTimesMoved(JSON.stringify(dump), nowMs)))
    expect((await fenbu('locks', 'held', '--url', url)).stdout).toContain(process)
  },
)

it.each(dumpsOf('limiter'))(
  'the window of a limiter of %s continues in %s',
  async (_, engine, { dump, nowMs }) => {
    const limits = await engineWith(engine, JSON.parse(withTimesMoved(JSON.stringify(dump), nowMs)))
    await expectLastPermit(await closing(connect({ limits })))
  },
)

it.each(dumpsOf('rules'))('the rules of %s and their history open in %s', async (_, engine, { dump }) => {
  await expectRules(await engineWith(engine, dump))
})

it.each(releasesWith('nacos'))('the rules and instances of %s open in Nacos', async (release) => {
  const { configs, name, instances } = recorded(release, 'nacos')
  const { url, stop } = await startNacosStandIn()
  onTestFinished(stop)
  const session = await (await closing(Promise.resolve(new NacosEngine(url)))).session()
  for (const { id, content } of configs) await replaceConfig(session, id, { content, type: 'json' }, {})
  await registerInstances(session, name, instances)

  await expectRules(url)
  await expectInstances(url)
})

it.each(dumpsOf('remote-branches'))(
  'the outcomes of the remote branches of %s stand in %s',
  async (_, engine, { dump }) => {
    const url = await engineWith(engine, dump)
    await runSql(url, `update fenbu_part set made_ms = ${Date.now()}`)
    const { client, close } = openSql(url)
    onTestFinished(close)
    const depot = engine === 'sqlite' ? await closing(openSqlite(url)) : client
    const log = (await openDatabase('sqlite')).url
    const transactions = await closing(connectTransactions({ log, databases: { depot } }))

    const { fenbuPart } = transactions.participant(depot, {})
    expect(await fenbuPart('rolled back', 'c/1/1', 'secret')).toBe('committed')
    expect(await fenbuPart('committed', 'c/1/2', 'secret')).toBe('rolled back')
    expect(await runSql(url, 'select name from fenbu_part')).toHaveLength(2)
  },
)

it.each(dumpsOf('sessions'))(
  'the sessions of %s open in %s, and stay regenerated and revoked',
  async (_, engine, { dump, formerId, regeneratedId, revokedId, passportIds }) => {
    const url = await engineWith(engine, dump)
    const clock = vi.spyOn(Date, 'now').mockReturnValue(FAR_FUTURE_MS + 1_000)
    onTestFinished(() => clock.mockRestore())
    await using sessions = await connectSessions(url, { namespace: 'default', timeoutMs })
    expect((await sessions.load(regeneratedId)).data).toEqual({ userId: 6, cart: ['键盘'] })
    expect(await sessions.listOf(6)).toMatchObject([{ handle: sessions.handleOf(regeneratedId) }])

    // A late save does not bring an ended session back.
    for (const [id, userId] of [
      [formerId, 6],
      [revokedId, 8],
    ]) {
      await sessions.store().set(id, { userId })
      expect(await sessions.load(id)).toBeUndefined()
    }
    await (await sessions.create({ userId: 8 })).regenerate()
    expect(await sessions.listOf(8)).toHaveLength(1)

    // The first format has no user for such a login, so only the session that is used enters the index.
    expect((await sessions.load(passportIds[0])).data).toEqual({ passport: 9 })
    await sessions.destroyAllOf(9)
    for (const id of passportIds) expect(await sessions.load(id)).toBeUndefined()
  },
)
