import pg from 'pg'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect } from '../../src/transaction/index.ts'
import { thirdPartyPackage } from '../interop/third-party.ts'
import {
  configuredPg,
  itFindsItsTablesOn,
  itRecoversOn,
  kyselyWithPlugins,
  mysqlWithArrays,
  mysqlWithNestedTables,
  pgWithOwnParsers,
} from './configured-pools.ts'
import { openPgPool } from './pools.ts'
import { insert, openItems } from './proxy-contract.ts'

describe.each([
  ['pg with its own type parsers', () => pgWithOwnParsers()],
  ['mysql2 with rows as arrays and big numbers as strings', mysqlWithArrays],
  ['mysql2 with nested tables and a typeCast function', mysqlWithNestedTables],
])('a pool of %s', (_, open) => {
  itRecoversOn(open)
  itFindsItsTablesOn(open)
})

describe('Kysely with plugins and global type parsers', () => {
  itFindsItsTablesOn(kyselyWithPlugins, async (db, text) =>
    (await thirdPartyPackage('kysely')).sql.raw(text).execute(db),
  )
})

it('two databases and a saga work with global type parsers and a serializable default', async () => {
  const [left, right] = [await configuredPg('serializable'), await openPgPool()]
  const transactions = await connect({
    log: left.url,
    databases: { left: left.handle, right },
  })
  onTestFinished(() => transactions.close())
  const confirm = vi.fn(async () => {})
  const step = transactions.step('reserve', { action: async () => {}, confirm, cancel: async () => {} })
  await transactions.run(async (tx) => {
    await (await tx.use(left.handle)).query('update account set balance = 90')
    await (await tx.use(right)).query('create table done ()')
    await tx.call(step, {})
  })
  await expect.poll(() => confirm.mock.calls.length).toBe(1)
  expect((await left.plain('select from account where balance = 90')).rowCount).toBe(1)
  await right.query('table done')
})

it('works under an instrumentation that appends a comment to each statement', async () => {
  const { query } = pg.Client.prototype
  const comment = ` /*traceparent='00-1-2-01'*/`
  const spy = vi.spyOn(pg.Client.prototype, 'query').mockImplementation(function (statement, ...rest) {
    if (typeof statement === 'string') return query.call(this, statement + comment, ...rest)
    return query.call(this, Object.assign(statement, { text: statement.text + comment }), ...rest)
  })
  onTestFinished(() => spy.mockRestore())
  const { run, committed } = await openItems(await openPgPool())
  await run((client) => client.query(insert(1)))
  expect(await committed()).toEqual({ ids: [1], transactions: 1 })
})
