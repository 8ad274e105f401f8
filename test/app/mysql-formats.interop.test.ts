// The fixture pins version 1 of the tables that an application keeps in MySQL. It is never rewritten.
import { readFileSync } from 'node:fs'
import mysql from 'mysql2/promise'
import { expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/index.ts'
import { sharedMariaDb } from '../interop/shared-engines.ts'

it('opens the locks, counters, instances and sagas of version 1 of the tables', async () => {
  const { url } = await sharedMariaDb()
  const loader = await mysql.createConnection({ uri: url, multipleStatements: true })
  const dump = readFileSync(new URL('./fixtures/mysql-roles-1.sql', import.meta.url), 'utf8')
  await loader.query(dump).finally(() => loader.end())

  const orders = mysql.createPool(url)
  onTestFinished(() => orders.end())
  const app = await connect(url, { timeoutMs: 60_000, transactions: { log: url, databases: { orders } } })
  onTestFinished(() => app.close())

  await expect(app.lock('held', { timeoutMs: 0 })).rejects.toMatchObject({ code: 'LOCK_TIMEOUT' })
  expect((await app.lock('free')).token).toEqual({
    domain: 'mysql:0b1f6c1e-7d0a-4c55-9d53-3f6f5c2a8e41',
    value: 7_258_118_400_000_001n,
  })
  expect(await app.locks.counter('invoice').add(1)).toBe(42)
  expect((await app.registry.watch('订单').ready()).instances).toMatchObject([{ port: 7001 }])

  // Saga 1 has a commit decision, saga 2 has none, and saga 3 waits for the retry of its confirm.
  const calls = []
  app.transactions.step('reserve', {
    action: async () => {},
    confirm: async (input) => calls.push(`confirm ${input}`),
    cancel: async (input) => calls.push(`cancel ${input}`),
  })
  await expect.poll(() => calls.toSorted()).toEqual(['cancel 2', 'confirm 1', 'confirm 3'])
})
