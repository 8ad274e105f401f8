import { fork } from 'node:child_process'
import { once } from 'node:events'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { type RealMariaDb, startRealMariaDb } from '../../interop/real-mariadb.ts'
import { type BankServer, startBankServer } from '../../transaction/bank.ts'
import { openFileBank } from '../../transaction/file-bank.ts'
import { openMixedBank } from '../../transaction/mixed-bank.ts'
import { COMPENSATED, COMMITTED as CONFIRMED, openPivotShop } from '../../transaction/pivot-shop.ts'
import {
  BOTH_WAYS,
  connect as connectVersion,
  load,
  PACKAGES,
  SLOW_MS,
  server as startServer,
} from './versions.ts'

let server: BankServer
let mariadb: RealMariaDb
beforeAll(async () => {
  ;[server, mariadb] = await Promise.all([startBankServer(), startRealMariaDb()])
})
afterAll(() => Promise.all([server?.stop(), mariadb?.stop()]))

const COMMITTED = { dies: '^xa commit (?!.*one phase)', when: 'before' }
const UNDECIDED = { dies: '^xa prepare', when: 'after', holds: 'insert into fenbu_decision' }

it.each(
  BOTH_WAYS.flatMap(([survivor, crashed]) => [
    [survivor, 'commits', crashed, COMMITTED, [90, 110]],
    [survivor, 'rolls back', crashed, UNDECIDED, [100, 100]],
  ]),
)(
  'a %s process %s the MariaDB branch that a %s process has left, after a restart of the server',
  async (survivor, _, crashed, plan, expected) => {
    const { urls, left, right, balances, prepared } = await openMixedBank(server, mariadb.url)
    const program = `${PACKAGES[crashed]}/test/transaction/dying-coordinator.mjs`
    const [, signal] = await once(fork(program, [urls.left, urls.right, JSON.stringify(plan)]), 'exit')
    expect(signal).toBe('SIGKILL')
    await mariadb.restart()
    await expect.poll(async () => (await right.query('xa recover'))[0]).toHaveLength(1)
    await left.query(`update fenbu_coordinator set lease_ends = now() - interval '1 s'`)
    const { connect } = await load(survivor, 'fenbu/transaction')
    const transactions = await connect({ log: urls.left, databases: { left, right }, leaseMs: 1_000 })
    onTestFinished(() => transactions.close())
    await expect.poll(prepared, { timeout: 30_000 }).toBe(0)
    expect(await balances()).toEqual(expected)
  },
)

it.each(BOTH_WAYS)(
  'a %s process commits the SQLite branches that a %s process has left',
  async (survivor, crashed) => {
    const { folder, log, balances, prepared } = await openFileBank()
    const program = `${PACKAGES[crashed]}/test/transaction/dying-file-coordinator.mjs`
    const plan = { dies: '(left|right): delete from fenbu_prepared' }
    const [, signal] = await once(fork(program, [folder, JSON.stringify(plan)]), 'exit')
    expect([signal, await prepared()]).toEqual(['SIGKILL', 2])
    const { connect, openSqlite } = await load(survivor, 'fenbu/transaction')
    const files = await Promise.all(
      ['left', 'right', 'log'].map((name) => openSqlite(`sqlite:${folder}/${name}.db`)),
    )
    for (const file of files) onTestFinished(() => file.close())
    await files[2].query('update fenbu_coordinator set lease_ends_ms = 0')
    const transactions = await connect({ log, databases: { left: files[0], right: files[1] } })
    onTestFinished(() => transactions.close())
    expect([await prepared(), await balances()]).toEqual([0, [90, 110]])
  },
)

const KILLS = [
  ['before', COMPENSATED, 0],
  ['after', CONFIRMED, 1],
] as const

it.each(BOTH_WAYS.flatMap((versions) => KILLS.map((kill) => [...versions, ...kill] as const)))(
  'a %s process settles the saga of a %s process that was killed %s its commit',
  async (survivor, crashed, when, done, purchases) => {
    const shop = await openPivotShop()
    await shop.crash(when, PACKAGES[crashed])
    await shop.expireLeases()
    await shop.logFile.query('update fenbu_saga set due_ms = 0 where decision is not null')
    const version = await load(survivor, 'fenbu/transaction')
    const orders = await version.openSqlite(shop.url)
    onTestFinished(() => orders.close())
    await shop.start({ databases: { orders } }, version)
    await expect.poll(shop.sagas).toEqual([])
    expect([shop.done, await shop.purchases()]).toEqual([done, purchases])
  },
)

it.each(BOTH_WAYS)(
  'a %s caller commits and rolls back the branch of a %s participant',
  async (caller, callee) => {
    const { urls, left, right, balances } = await openMixedBank(server, mariadb.url)
    const url = await startServer('current').ready
    const open = (version, databases) =>
      connectVersion(version, 'fenbu', url, {
        registry: { cacheFolder: false },
        transactions: { log: urls.left, databases },
      })
    const seller = await open(callee, { right })
    const receive = async (tx) =>
      void (await (await tx.use(right)).query('update account set balance = balance + 10'))
    await seller.provide('bank', seller.transactions.participant(right, { receive }))

    const shop = await open(caller, { left })
    const bank = shop.transactions.service('bank', shop.service('bank', { timeoutMs: SLOW_MS }))
    const transfer = (end) =>
      shop.transaction(async (tx) => {
        await bank.in(tx).receive()
        await (await tx.use(left)).query('update account set balance = balance - 10')
        await end()
      })
    await expect(transfer(() => Promise.reject(new Error('declined')))).rejects.toThrow('declined')
    await transfer(async () => {})
    await expect.poll(balances).toEqual([90, 110])
  },
)
