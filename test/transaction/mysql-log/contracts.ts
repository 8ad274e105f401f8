import mysql from 'mysql2/promise'
import { expect, it } from 'vitest'
import { connect, type TransactionsOptions } from '../../../src/transaction/index.ts'
import { closing } from '../../sql/clients/databases.ts'
import { itIsALogOfDecisions, join } from '../decisions-contract.ts'
import type { AnyBank } from '../killed-coordinator.ts'
import { itFinishesForAKilledWorker } from '../killed-worker.ts'
import { mysqlPoolOf } from '../mixed-bank.ts'
import { itIsAPivot, itIsAPivotOfAKilledProcess } from '../pivot-contract.ts'
import { COMPENSATED, type OpenDatabase, type OpenLog, openPivotShop } from '../pivot-shop.ts'
import { itIsASagaLog } from '../saga-log-contract.ts'
import { mysqlLogOf, spyOnMysql, type TestLog } from '../test-log.ts'

/** Returns the URL of a new database. */
export type NewUrl = () => Promise<string>
/** Returns the URL or the client that fenbu gets for a database. */
export type LogFor = (url: string) => Promise<TransactionsOptions['log']>

export const stepOf = (number: number, input = '1') => ({ number, name: 'take', input, hasConfirm: false })

/** The contracts of the decision log and of the saga log. */
export function itIsALog(newUrl: NewUrl, logFor: LogFor = async (url) => url): void {
  const open = async (shift: (ms: number) => string) => {
    const url = await newUrl()
    const { query } = mysqlLogOf(url)
    return { log: await logFor(url), later: (ms: number) => query(shift(ms)) }
  }
  itIsALogOfDecisions(() =>
    open((ms) => `update fenbu_coordinator set lease_ends_ms = lease_ends_ms - (${ms})`),
  )
  itIsASagaLog(async () => {
    const { log, later } = await open(
      (ms) => `update fenbu_saga set due_ms = due_ms - ${ms}, begun_ms = begun_ms - ${ms}`,
    )
    return { log: (await join(log, [], 10_000)).sagas, later }
  })
}

/** The functions that open a database and a log for `openPivotShop`. */
export function openersOf(newUrl: NewUrl, logFor?: LogFor): readonly [OpenDatabase, OpenLog] {
  const open = async () => {
    const url = await newUrl()
    return [url, mysqlPoolOf(url)] as const
  }
  const openLog = async (): Promise<[string, TestLog]> => {
    const url = await newUrl()
    const log = mysqlLogOf(url, await logFor?.(url))
    return [log.url, log]
  }
  return [open, openLog]
}

/** Sagas and TCC with both the database and the log on MySQL. */
export function itRunsSagas(newUrl: NewUrl, logFor?: LogFor): void {
  const [open, openLog] = openersOf(newUrl, logFor)
  itIsAPivot(open, open, openLog)
  itIsAPivotOfAKilledProcess(open, openLog)
}

export function itFinishesStepsOfAKilledWorker(newUrl: NewUrl, logFor?: LogFor): void {
  itFinishesForAKilledWorker(...openersOf(newUrl, logFor))
}

/** On a server that is unfit for XA, a saga whose database cannot be the pivot fails instead of preparing it. */
export async function expectNoFallbackToXa(newUrl: NewUrl, openLog?: OpenLog): Promise<void> {
  const [open, openMysqlLog] = openersOf(newUrl)
  const shop = await openPivotShop(open, openLog ?? openMysqlLog)
  const { buy } = await shop.start()
  await expect(buy(() => shop.ask('drop table fenbu_barrier'))).rejects.toMatchObject({ code: 'TX_ABORTED' })
  await expect.poll(shop.sagas).toEqual([])

  const sent = spyOnMysql()
  await expect(buy()).rejects.toMatchObject({ code: 'TX_ABORTED', cause: { code: 'TX_PREPARE_DISABLED' } })
  await expect.poll(shop.sagas).toEqual([])
  expect([shop.done, await shop.purchases()]).toEqual([[...COMPENSATED, ...COMPENSATED], 0])
  const verbs = sent.mock.calls.flatMap(([statement]) => /^xa \w+/.exec(statement.sql ?? statement) ?? [])
  expect(verbs).toContain('xa start')
  expect(verbs).not.toContain('xa prepare')
}

/** `restart` kills the log's server with -9 before a decision is sent, right after that, or before its reply arrives. */
export function itCommitsDespiteAKilledLog(
  open: () => Promise<AnyBank>,
  restart: () => Promise<void>,
  moments = ['before', 'sent', 'lost'],
): void {
  it.each(moments)('commits everywhere if the log is killed with -9 at a decision: %s', async (when) => {
    const { log, left, right, balances, prepared } = await open()
    const transactions = await closing(
      connect({ log: log.url, databases: { left, right }, commitTimeoutMs: 600_000 }),
    )

    let restarted: Promise<void> | undefined
    const { query } = mysql.PromiseConnection.prototype
    spyOnMysql().mockImplementation(function (statement, ...rest) {
      const send = () => query.call(this, statement, ...rest)
      if (restarted || !statement.sql?.startsWith('insert into fenbu_decision')) return send()

      const answer = when === 'before' ? undefined : send()
      restarted = when === 'lost' ? answer.then(restart) : restart()
      if (when === 'sent') return answer
      return restarted.then(
        when === 'before' ? send : () => Promise.reject(new Error('the connection was reset')),
      )
    })

    await transactions.run(async (tx) => {
      await (await tx.use(left)).query('update account set balance = balance - 10')
      await (await tx.use(right)).query('update account set balance = balance + 10')
    })
    expect(restarted).toBeDefined()
    await restarted
    await expect.poll(prepared).toBe(0)
    expect(await balances()).toEqual([90, 110])
  })
}
