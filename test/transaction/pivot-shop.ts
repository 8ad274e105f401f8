import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { expect, onTestFinished, vi } from 'vitest'
import { withSession } from '../../src/sql/table-database.ts'
import * as current from '../../src/transaction/index.ts'
import { databaseOf } from '../../src/transaction/resource/databases.ts'
import { PivotAgent } from '../../src/transaction/saga/pivot.ts'
import { BUILT_PACKAGE } from '../built-package.ts'
import type { TestLog } from './test-log.ts'

export type OpenDatabase = () => Promise<readonly [url: string, database: current.DatabaseHandle]>
/** A log whose tables have the columns of SQLite's and MySQL's. */
export type OpenLog = () => Promise<readonly [url: string, tables: Pick<TestLog, 'query'>]>
export type PivotShop = Awaited<ReturnType<typeof openPivotShop>>

export const COMMITTED = ['reserve', 'charge', 'confirm reserve']
export const COMPENSATED = ['reserve', 'charge', 'cancel charge', 'cancel reserve']

export const openFile: OpenDatabase = async () => {
  const folder = await mkdtemp(`${tmpdir()}/fenbu-pivot-`)
  onTestFinished(() => rm(folder, { recursive: true }))
  const url = `sqlite:${folder}/file.db`
  const file = await current.openSqlite(url)
  onTestFinished(() => file.close())
  return [url, file]
}

/** The database `orders` and a log, by default in SQLite. A purchase has a TCC step, a saga step and an insert. */
export async function openPivotShop(open: OpenDatabase = openFile, openLog: OpenLog = openFile) {
  const [[url, orders], [log, logHandle]] = [await open(), await openLog()]
  const logFile = logHandle as current.SqliteDatabase
  const ask = (text: string) =>
    current.outsideTransaction(() =>
      withSession(databaseOf('orders', orders), (session) => session.query<Record<string, unknown>>(text)),
    )
  await ask('create table purchase (what varchar(20))')
  /** The calls of the steps' functions that have succeeded, in all processes. */
  const done: string[] = []
  const shop = {
    url,
    orders,
    log,
    logFile,
    targets: { log, databases: { orders } },
    ask,
    done,
    onCall: (_call: string): unknown => undefined,
    purchases: async () => (await ask('select what from purchase')).length,
    sagas: async () => {
      const { rows } = await logFile.query('select decision, steps, problem from fenbu_saga')
      return rows.map((row) => ({
        ...row,
        steps: JSON.parse(row.steps).map(({ name }: current.Step<0, 0>) => name),
      }))
    },
    /** A process without steps. By default it neither renews its lease nor scans during a test, as if it were frozen. */
    async connect(options: Partial<current.TransactionsOptions> = {}, { connect } = current) {
      const transactions = await connect({ log, databases: { orders }, leaseMs: 600_000, ...options })
      onTestFinished(() => transactions.close())
      return transactions
    },
    async start(options: Partial<current.TransactionsOptions> = {}, build = current) {
      const transactions = await shop.connect(options, build)
      const does = (call: string) => async () => {
        await shop.onCall(call)
        done.push(call)
      }
      const reserve = transactions.step('reserve', {
        action: does('reserve'),
        confirm: does('confirm reserve'),
        cancel: does('cancel reserve'),
      })
      const charge = transactions.step('charge', { action: does('charge'), cancel: does('cancel charge') })
      await transactions.pivotsOpened
      const { orders: database = orders } = options.databases ?? {}
      /** `between` runs after the steps and before the insert. */
      const buy = (between?: (tx: current.Transaction) => Promise<unknown>) =>
        transactions.run(async (tx) => {
          await tx.call(reserve, {})
          await tx.call(charge, {})
          await between?.(tx)
          await query(tx, database, `insert into purchase values ('tea')`)
        })
      return { transactions, buy }
    },
    /** Expires the leases of the processes that do not renew them. */
    async expireLeases() {
      await logFile.query('update fenbu_coordinator set lease_ends_ms = 0 where lease_ends_ms is not null')
    },
    /** Starts a process that recovers all others, and waits until no saga is left. */
    async recover() {
      await shop.start({ leaseMs: 400 })
      await shop.expireLeases()
      await expect.poll(shop.sagas).toEqual([])
    },
    /** A purchase in a process of this build that is killed just before or just after its commit. */
    async crash(when: 'before' | 'after', build = BUILT_PACKAGE) {
      const buyer = fork('test/transaction/dying-buyer.mjs', [build, log, url, when])
      expect(await once(buyer, 'close')).toEqual([null, 'SIGKILL'])
      done.push('reserve', 'charge')
    },
  }
  return shop
}

export async function query(tx: current.Transaction, database: current.DatabaseHandle, text: string) {
  await ((await tx.use(database)) as { query(text: string): Promise<unknown> }).query(text)
}

/** Runs `around` in place of the next commit of a pivot. */
export function aroundCommit(around: (commit: () => Promise<void>) => Promise<void>): void {
  const { commit } = PivotAgent.prototype
  const spy = vi.spyOn(PivotAgent.prototype, 'commit').mockImplementationOnce(function (
    this: PivotAgent,
    ...given
  ) {
    return around(() => commit.apply(this, given))
  })
  onTestFinished(() => spy.mockRestore())
}
