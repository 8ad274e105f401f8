import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, it } from 'vitest'
import { LocalDatabase } from '../../src/sql/internal.ts'
import { openShop } from './clients/databases.ts'

/** Reads the idle limit of the session, in ms. */
export const LIMIT = {
  postgres: `select setting as ms from pg_settings where name = 'idle_in_transaction_session_timeout'`,
  mysql: 'select concat(@@wait_timeout * 1000) as ms',
}
export const DEFAULT_MS = { postgres: 0, mysql: 28_800_000 }

const getsLimit = (name, dialect) => dialect !== 'postgres' || !/kysely|PostgresJs/.test(name)

export function itLimitsIdleTransactions(name: string, dialect: string): void {
  it('limits its transactions, keeps a stricter setting, and leaves none behind', async () => {
    const shop = await openShop(name, dialect)
    const database = await LocalDatabase.open('test', shop.client, {})
    const { signal } = new AbortController()
    const limitOf = async (query) => Number((await query(LIMIT[dialect]))[0].ms)
    const limitIn = async (tx) => limitOf((await database.within('test', tx, true)).query)
    const limits = async () => [
      await database.ownTransaction(limitOf, signal),
      await database.transaction(limitIn, { signal, rollbackMs: 20_000 }),
      await database.transaction(limitIn, { signal, rollbackMs: 20_000, defersBegin: true }),
    ]
    // The transactions wait for each other, so they cover every connection that this test has opened.
    const onEachConnection = (work) => {
      const waiting = []
      const together = () => new Promise((go) => waiting.push(go) === 4 && waiting.map((each) => each()))
      return Promise.all([1, 2, 3, 4].map(() => shop.transaction((tx) => together().then(() => work(tx)))))
    }

    const hasLimit = getsLimit(name, dialect)
    expect(await limits()).toEqual(hasLimit ? [30_000, 40_000, 40_000] : [0, 0, 0])
    // Prisma has a transaction timeout of its own, which fenbu enforces.
    expect(await database.transaction(limitIn, { signal, rollbackMs: 90_000 })).toBe(
      hasLimit ? (name.startsWith('prisma') ? 120_000 : 180_000) : 0,
    )

    const decline = (tx) => shop.insert(tx, 1).then(() => Promise.reject(new Error('declined')))
    await expect(database.transaction(decline, { signal, rollbackMs: 20_000 })).rejects.toThrow('declined')
    await expect(database.ownTransaction((query) => query('select missing'), signal)).rejects.toThrow(
      'missing',
    )
    expect(await shop.ids()).toEqual([])
    expect(await onEachConnection(limitIn)).toEqual(Array(4).fill(DEFAULT_MS[dialect]))

    // The pool of Prisma's connector opens connections in advance, which would lack the setting.
    if (name.startsWith('prisma') && dialect === 'mysql') return
    const setting = dialect === 'mysql' ? 'wait_timeout = 35' : `idle_in_transaction_session_timeout = '35s'`
    await onEachConnection((tx) => shop.raw(tx, `set ${setting}`))
    expect(await limits()).toEqual([hasLimit ? 30_000 : 35_000, 35_000, 35_000])
    expect(await onEachConnection(limitIn)).toEqual(Array(4).fill(35_000))
  })
}

export function itSurvivesItsLimit(name: string, dialect: string): void {
  it('survives a freeze that outlasts the limit, without an error listener', async () => {
    const { url, ids } = await openShop('driver', dialect)
    const program = join(import.meta.dirname, 'resuming-process.mjs')
    const { stdout } = await promisify(execFile)(process.execPath, [program, name, url])
    expect(stdout).toMatch(getsLimit(name, dialect) ? /failed\n$/ : /committed\n$/)
    expect(await ids()).toEqual([1])
  })
}
