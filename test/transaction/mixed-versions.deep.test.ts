import { fork } from 'node:child_process'
import { once } from 'node:events'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { type RealMariaDb, startRealMariaDb } from '../interop/real-mariadb.ts'
import { buildVersions, importFrom, LATEST_RELEASE, RELEASES } from '../release/released-build.js'
import { type BankServer, startBankServer } from './bank.ts'
import { openFileBank } from './file-bank.ts'
import { openMixedBank } from './mixed-bank.ts'
import { COMPENSATED, COMMITTED as CONFIRMED, openPivotShop } from './pivot-shop.ts'

let server: BankServer
let mariadb: RealMariaDb
let builds: Record<string, string>
beforeAll(async () => {
  ;[server, mariadb, builds] = await Promise.all([startBankServer(), startRealMariaDb(), buildVersions()])
}, 600_000)
afterAll(() => Promise.all([server?.stop(), mariadb?.stop()]))

const COMMITTED = { dies: '^xa commit (?!.*one phase)', when: 'before' }
const UNDECIDED = { dies: '^xa prepare', when: 'after', holds: 'insert into fenbu_decision' }

/** Pairs of the version that recovers and the one that has crashed. Only the latest release must recover current work. */
const RECOVERIES = [...RELEASES.map((release) => ['current', release]), [LATEST_RELEASE, 'current']]

it.each(
  RECOVERIES.flatMap(([survivor, crashed]) => [
    [survivor, 'commits', crashed, COMMITTED, [90, 110]],
    [survivor, 'rolls back', crashed, UNDECIDED, [100, 100]],
  ]),
)(
  'a %s process %s the MariaDB branch that a %s process has left, after a restart of the server',
  async (survivor, _, crashed, plan, expected) => {
    const { urls, left, right, balances, prepared } = await openMixedBank(server, mariadb.url)
    const program = `${builds[crashed]}/test/transaction/dying-coordinator.mjs`
    const [, signal] = await once(fork(program, [urls.left, urls.right, JSON.stringify(plan)]), 'exit')
    expect(signal).toBe('SIGKILL')
    await mariadb.restart()
    await expect.poll(async () => (await right.query('xa recover'))[0]).toHaveLength(1)
    await left.query(`update fenbu_coordinator set lease_ends = now() - interval '1 s'`)
    const { connect } = await importFrom(builds[survivor], 'fenbu/transaction')
    const transactions = await connect({ log: urls.left, databases: { left, right }, leaseMs: 1_000 })
    onTestFinished(() => transactions.close())
    await expect.poll(prepared, { timeout: 30_000 }).toBe(0)
    expect(await balances()).toEqual(expected)
  },
  120_000,
)

it.each(RECOVERIES)(
  'a %s process commits the SQLite branches that a %s process has left',
  async (survivor, crashed) => {
    const { folder, log, balances, prepared } = await openFileBank()
    const program = `${builds[crashed]}/test/transaction/dying-file-coordinator.mjs`
    const plan = { dies: '(left|right): delete from fenbu_prepared' }
    const [, signal] = await once(fork(program, [folder, JSON.stringify(plan)]), 'exit')
    expect([signal, await prepared()]).toEqual(['SIGKILL', 2])
    const { connect, openSqlite } = await importFrom(builds[survivor], 'fenbu/transaction')
    const files = await Promise.all(
      ['left', 'right', 'log'].map((name) => openSqlite(`sqlite:${folder}/${name}.db`)),
    )
    for (const file of files) onTestFinished(() => file.close())
    await files[2].query('update fenbu_coordinator set lease_ends_ms = 0')
    const transactions = await connect({ log, databases: { left: files[0], right: files[1] } })
    onTestFinished(() => transactions.close())
    expect([await prepared(), await balances()]).toEqual([0, [90, 110]])
  },
  120_000,
)

const KILLS = [
  ['before', COMPENSATED, 0],
  ['after', CONFIRMED, 1],
] as const

it.each(RECOVERIES.flatMap((versions) => KILLS.map((kill) => [...versions, ...kill] as const)))(
  'a %s process settles the saga of a %s process that was killed %s its commit',
  async (survivor, crashed, when, done, purchases) => {
    const shop = await openPivotShop()
    await shop.crash(when, builds[crashed])
    await shop.expireLeases()
    await shop.logFile.query('update fenbu_saga set due_ms = 0 where decision is not null')
    const version = await importFrom(builds[survivor], 'fenbu/transaction')
    const orders = await version.openSqlite(shop.url)
    onTestFinished(() => orders.close())
    await shop.start({ databases: { orders } }, version)
    await expect.poll(shop.sagas).toEqual([])
    expect([shop.done, await shop.purchases()]).toEqual([done, purchases])
  },
  120_000,
)

it.each(KILLS)(
  'after going back, 0733f47 settles a saga whose process was killed %s its pivot, once this version has resolved that',
  async (when, done, purchases) => {
    const shop = await openPivotShop()
    await shop.crash(when)
    await shop.expireLeases()
    const released = await importFrom(builds['0733f47'], 'fenbu/transaction')
    const orders = await released.openSqlite(shop.url)
    onTestFinished(() => orders.close())
    await shop.start({ databases: { orders } }, released)
    const waiting = { decision: 'cancel', problem: expect.stringContaining('(commit in orders)') }
    await expect.poll(shop.sagas).toMatchObject([waiting])
    expect(shop.done).toEqual(['reserve', 'charge'])
    await (await shop.connect()).resolvePivots()
    await expect.poll(shop.sagas).toEqual([])
    expect([shop.done, await shop.purchases()]).toEqual([done, purchases])
  },
  120_000,
)
