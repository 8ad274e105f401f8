import { execFileSync } from 'node:child_process'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect, type FencingToken, SqlFence } from '../../src/lock/index.ts'
import { sharedMariaDb, sharedPostgres } from '../interop/shared-engines.ts'
import { failure } from './contract.ts'

describe('a fence in a PostgreSQL database', () => {
  it('refuses a transaction of an earlier holder, also one that began before', async () => {
    const { url, stop } = await sharedPostgres()
    onTestFinished(stop)
    const open = async (): Promise<pg.Client> => {
      const client = new pg.Client(url)
      await client.connect()
      onTestFinished(() => client.end())
      return client
    }
    const [late, next] = [await open(), await open()]
    const fence = new SqlFence({ dialect: 'postgres' })
    await next.query(fence.ensureTable)
    await next.query('create table sku (id int, stock int); insert into sku values (42, 5)')
    const sell = async (client: pg.Client, token: FencingToken): Promise<void> => {
      await fence.check(
        async (text, values) => (await client.query(text, [...values])).rowCount ?? 0,
        'sku/42',
        token,
      )
      await client.query('update sku set stock = stock - 1 where id = 42')
    }

    const locks = connect(url)
    onTestFinished(() => locks.close())
    const first = await locks.lock('sku/42')
    await late.query('begin')
    await first.close()
    const second = await locks.lock('sku/42')
    await next.query('begin')
    await sell(next, second.token)
    await sell(next, second.token)
    // It waits for the row of the fence until the other transaction has ended.
    const refused = failure(sell(late, first.token))
    await next.query('commit')
    expect(await refused).toMatchObject({ code: 'LOCK_FENCED_OFF', outcome: 'not-executed' })
    await late.query('rollback')
    const other = { domain: 'another', value: second.token.value + 1n }
    expect(await failure(sell(next, other))).toMatchObject({ code: 'LOCK_FENCED_OFF' })
    expect((await next.query('select stock from sku')).rows).toEqual([{ stock: 3 }])
  })
})

describe('a fence in a MariaDB database', () => {
  it('refuses a transaction of an earlier holder, also one that began before', async () => {
    const { url, stop } = await sharedMariaDb()
    onTestFinished(stop)
    const open = async (): Promise<mysql.Connection> => {
      const connection = await mysql.createConnection(url)
      onTestFinished(() => connection.end())
      return connection
    }
    const [late, next] = [await open(), await open()]
    const fence = new SqlFence({ dialect: 'mysql' })
    await next.query(fence.ensureTable)
    const check = (connection: mysql.Connection, value: bigint, resource = 'sku/42'): Promise<void> =>
      fence.check(
        async (text, values) =>
          (await connection.execute<mysql.ResultSetHeader>(text, [...values]))[0].affectedRows,
        resource,
        { domain: 'a', value },
      )
    const [before, after] = [2n ** 62n, 2n ** 62n + 1n]
    await late.beginTransaction()
    await next.beginTransaction()
    await check(next, after)
    await check(next, after)
    const refused = failure(check(late, before))
    await next.commit()
    expect(await refused).toMatchObject({ code: 'LOCK_FENCED_OFF' })
    await late.rollback()
    await check(late, after + 1n)
    expect(await failure(check(next, after))).toMatchObject({ code: 'LOCK_FENCED_OFF' })
    await check(next, 1n, 'SKU/42')
  })
})

describe('a fence in an SQLite database', () => {
  it('takes tokens that rise, by the same statement', async () => {
    const fence = new SqlFence({ dialect: 'sqlite', table: 'fences' })
    const steps: (readonly [string, readonly string[]])[] = []
    const collect = async (text: string, values: readonly string[]): Promise<number> =>
      steps.push([text, values]) && 1
    const tokens = [5n, 5n, 9_007_199_254_740_993n, 9_007_199_254_740_992n, 10n]
    for (const value of tokens) await fence.check(collect, 'sku/42', { domain: 'a', value })
    await fence.check(collect, 'sku/42', { domain: 'b', value: 2n ** 62n })
    const program = `
import json, sqlite3, sys
database = sqlite3.connect(':memory:')
create, steps = json.load(sys.stdin)
database.execute(create)
print([database.execute(text, values).rowcount for text, values in steps])`
    const input = JSON.stringify([fence.ensureTable, steps])
    const confirmed = execFileSync('/usr/bin/python3', ['-c', program], { input, encoding: 'utf8' })
    expect(confirmed.trim()).toBe('[1, 1, 1, 0, 0, 0]')
  })
})
