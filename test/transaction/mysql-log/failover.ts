import { setImmediate } from 'node:timers/promises'
import { expect, it, onTestFinished, vi } from 'vitest'
import { nodeClock } from '../../../src/platform/host/index.ts'
import { MysqlEngine } from '../../../src/sql/connection/mysql/index.ts'
import { connect } from '../../../src/transaction/index.ts'
import {
  type ReplicatedEngine,
  type ReplicationOptions,
  startReplicatedMySql,
} from '../../interop/mysql-failover.ts'
import { sharedMariaDb } from '../../interop/shared-engines.ts'
import { closing } from '../../sql/clients/databases.ts'
import { commitOf, join, viewOf } from '../decisions-contract.ts'
import { crash, DECIDE } from '../killed-coordinator.ts'
import { mysqlPoolOf } from '../mixed-bank.ts'
import { mysqlLogOf } from '../test-log.ts'
import { stepOf } from './contracts.ts'

const asRoot = (url: string): string => Object.assign(new URL(url), { username: 'root' }).href

/** A primary and its replica, with the databases `shop` and `stock`, which have an account of 100 each. */
export async function startReplicatedBank(engine: ReplicatedEngine, options?: ReplicationOptions) {
  const servers = await closing(startReplicatedMySql(engine, options))
  const urls = { left: servers.url, right: servers.url.replace(/shop$/, 'stock') }
  // A new connection leads to the current primary.
  const ask = async (text: string) => (await mysqlLogOf(asRoot(servers.url)).query(text)).rows
  await ask('create database stock')
  await ask(`grant all on stock.* to shop@'%', shop@localhost`)
  if (engine !== 'MariaDB') await ask(`grant xa_recover_admin on *.* to shop@'%', shop@localhost`)
  for (const name of ['shop', 'stock']) {
    await ask(`create table ${name}.account (id int primary key, balance int not null)`)
    await ask(`insert into ${name}.account values (1, 100)`)
  }
  const both = 'select a.balance as shop, b.balance as stock from shop.account a, stock.account b'
  return {
    servers,
    urls,
    log: { url: urls.left },
    ask,
    balances: async () => Object.values((await ask(both))[0]),
  }
}

/** Starts a process that recovers the others. */
export function startRecovery({ urls }) {
  const databases = { left: mysqlPoolOf(urls.left), right: mysqlPoolOf(urls.right) }
  return closing(connect({ log: urls.left, databases, leaseMs: 1_000 }))
}

/** Expires all leases on the current primary, and waits until it has no prepared branch. */
export async function untilRecovered({ urls }): Promise<void> {
  const log = mysqlLogOf(asRoot(urls.left))
  await log.expireLeases()
  await expect.poll(async () => (await log.query('xa recover')).rows).toEqual([])
}

export function itSurvivesFailovers(engine: ReplicatedEngine): void {
  it('follows a switchover, and relies on no write to the demoted primary', async () => {
    // Without its replica, a semi-synchronous primary would let each write time out instead of committing it.
    const bank = await startReplicatedBank(engine, { replication: 'asynchronous' })
    const { servers, urls, ask } = bank
    const [{ port }] = await ask('select @@port as port')
    const survivor = await startRecovery(bank)
    await crash(bank, { dies: DECIDE, when: 'after', leaseMs: 600_000 })

    // These logs are in the other database. Each has an open connection, and finds the new primary at its first failure.
    const openLog = async (url: string, gid: string) => {
      const log = await join(url)
      await log.sagas.add(gid, [stepOf(1)])
      return { sagas: log.sagas, lease: await log.acquire() }
    }
    const user = await openLog(urls.right, 'a/1/0')
    const roots = []
    for (const number of [1, 2, 3, 4]) roots.push(await openLog(asRoot(urls.right), `a/1/${number}`))
    await servers.switchOver()

    expect(await user.lease.write([commitOf(user.lease, 1)])).toBe(true)
    expect(await user.sagas.add('a/1/5', [stepOf(1)])).toBe(true)
    const writes = {
      'a decision': () => roots[0].lease.write([commitOf(roots[0].lease, 1)]),
      'a first step': () => roots[0].sagas.add('a/1/6', [stepOf(1)]),
      'a second step': () => roots[1].sagas.add('a/1/2', [stepOf(1), stepOf(2)]),
      'the decision of a saga': () => roots[2].sagas.decide('a/1/3', 'confirm'),
      'the decision of a saga that only the new primary has': () => roots[3].sagas.decide('a/1/5', 'cancel'),
    }
    for (const [what, write] of Object.entries(writes)) {
      await expect(write(), what).rejects.toMatchObject({
        outcome: 'unknown',
        message: expect.stringContaining('was not confirmed'),
      })
      expect(await write(), what).toBeTruthy()
    }
    const view = await viewOf(urls.right)
    for (const { lease } of [user, roots[0]])
      expect(await view.decided(lease.name)).toEqual([commitOf(lease, 1)])
    expect(await view.sagas.existing(['a/1/6'])).toEqual(['a/1/6'])

    for (const url of [urls.right, asRoot(urls.right)])
      await expect(join(Object.assign(new URL(url), { port }).href)).rejects.toMatchObject({
        code: 'ENGINE_REFUSED',
        message: expect.stringContaining('read-only'),
      })

    expect(await ask('xa recover')).toHaveLength(2)
    await untilRecovered(bank)
    expect(await bank.balances()).toEqual([90, 110])
    await expect.poll(() => survivor.problems).toEqual([])
  })

  it('warns once when semi-synchronous replication falls back, and never on a server without it', async () => {
    const servers = await closing(startReplicatedMySql(engine, { semiSyncTimeoutMs: 2_000 }))
    const { monotonicMs } = nodeClock
    let aheadMs = 0
    const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
    const show = vi.spyOn(MysqlEngine.prototype, 'show')
    const clock = vi.spyOn(nodeClock, 'monotonicMs').mockImplementation(() => monotonicMs() + aheadMs)
    onTestFinished(() => {
      for (const spy of [warn, show, clock]) spy.mockRestore()
    })

    /** Writes a decision when a check is due, and returns all warnings once that check has ended. */
    let number = 0
    const warningsAfterWrite = async (lease) => {
      aheadMs += 5_000
      await lease.write([commitOf(lease, ++number)])
      for (const { value } of show.mock.results) await value.then(() => setImmediate())
      return warn.mock.calls
        .filter(([, options]) => options?.type === 'FenbuReplication')
        .map(([text]) => text)
    }
    const [alone, replicated] = [
      await (await join((await sharedMariaDb()).url)).acquire(),
      await (await join(servers.url)).acquire(),
    ]
    expect([await warningsAfterWrite(alone), await warningsAfterWrite(replicated)]).toEqual([[], []])

    await servers.stopReplication()
    for (const write of ['first', 'second', 'third'])
      expect(await warningsAfterWrite(replicated), write).toEqual([
        expect.stringContaining('has fallen back to asynchronous'),
      ])
  })
}
