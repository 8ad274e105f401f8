import { Kysely, sql } from 'kysely'
import { expect, it, onTestFinished } from 'vitest'
import { dialect as dalDialect } from '../../../src/dal/index.ts'
import { connect } from '../../../src/transaction/index.ts'
import { closing, openDatabase, openShop } from './databases.ts'
import { READ_ONLY, recoversFromFailover } from './failover.ts'

it.each([
  ['inbox', 'driver', 'postgres'],
  ['inbox', 'driver', 'mysql'],
  ['inbox', 'drizzle', 'postgres'],
  ['run', 'driver', 'postgres'],
  ['run', 'drizzle', 'mysql'],
])('%s replaces read-only connections: %s on %s', recoversFromFailover)

it('run keeps the connection if the application has asked for READ ONLY', async () => {
  const [log, { client }] = [await openDatabase('sqlite'), await openShop('driver', 'postgres')]
  const transactions = await closing(connect({ log: log.url, databases: { client } }))
  const removed = []
  client.on('release', (isLost) => isLost && removed.push(isLost))
  const write = transactions.run(async (tx) => {
    const connection = await tx.use(client)
    await connection.query('begin read only')
    await connection.query('insert into item values (1)').finally(() => connection.query('rollback'))
  })
  await expect(write).rejects.toMatchObject({ code: '25006' })
  expect(removed).toEqual([])
})

it.each([
  ['postgres', 'pg_backend_pid()'],
  ['mysql', 'connection_id()'],
])('the DAL replaces a read-only connection, except after accessMode: %s', async (dialect, idSql) => {
  const { url, query } = await openDatabase(dialect)
  await query('create table item (item_id int primary key)')
  const db = new Kysely({ dialect: dalDialect(url) })
  onTestFinished(() => db.destroy())
  const id = async () => (await sql.raw(`select ${idSql} as id`).execute(db)).rows
  const insert = (on) => on.insertInto('item').values({ item_id: 1 }).execute()
  const first = await id()
  await expect(db.transaction().setAccessMode('read only').execute(insert)).rejects.toThrow(/read.only/i)
  expect(await id()).toEqual(first)
  await sql.raw(READ_ONLY[dialect]).execute(db)
  await expect(insert(db)).rejects.toThrow(/read.only/i)
  await insert(db)
})
