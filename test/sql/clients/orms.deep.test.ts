// The MySQL cases use sharedMariaDb, so the deep run repeats this file on MySQL.

import { describe, expect, it } from 'vitest'
import { connect, openInbox } from '../../../src/transaction/index.ts'
import { defaultBuild } from '../../interop/conda.ts'
import { BINARY_ON_MARIADB, openClient } from './clients.mjs'
import { closing, openDatabase, openShop } from './databases.ts'
import { itWorksInLocalTransactions } from './local-contract.ts'
import { itJoinsDistributedTransactions } from './xa-contract.ts'

const ORMS = ['prisma', 'drizzle', 'typeorm', 'kysely', 'knex']

const on = (names, dialects) => names.flatMap((name) => dialects.map((dialect) => [name, dialect]))

describe.each([
  ...on([...ORMS, 'sequelize', 'driver'], ['postgres', 'mysql', 'sqlite']),
  ...on(BINARY_ON_MARIADB, ['mysql']),
  ['drizzlePostgresJs', 'postgres'],
])('outbox and inbox: %s on %s', itWorksInLocalTransactions)

describe.each(on(ORMS, ['postgres', 'mysql']))('tx.use: %s on %s', itJoinsDistributedTransactions)

it.each([
  ...on(ORMS, ['sqlite']).map((each) => [...each, /on SQLite.*openSqlite\(\)/]),
  ['sequelize', 'postgres', /Sequelize.*pool of pg.*openOutbox\(\)/],
  ['drizzlePostgresJs', 'postgres', /postgres-js.*node-postgres/],
])('connect refuses %s on %s, and names the alternative', async (name, dialect, message) => {
  const [log, { client }] = [await openDatabase('postgres'), await openShop(name, dialect)]
  await expect(connect({ log: log.url, databases: { client } })).rejects.toMatchObject({
    code: 'OPTION_INVALID',
    message: expect.stringMatching(message),
  })
})

it('the inbox refuses Sequelize on SQLite in memory', async () => {
  const { client } = await closing(Promise.resolve(openClient('sequelize', 'sqlite::memory:')))
  await expect(openInbox(client)).rejects.toMatchObject({
    code: 'OPTION_INVALID',
    message: expect.stringContaining('use a file'),
  })
})

if (defaultBuild !== 'debian')
  it('connect refuses Prisma with the binary protocol on MySQL, which cannot send XA statements', async () => {
    const [log, { client }] = [await openDatabase('postgres'), await openShop('prismaBinary', 'mysql')]
    await expect(closing(connect({ log: log.url, databases: { client } }))).rejects.toMatchObject({
      code: 'OPTION_INVALID',
      message: expect.stringContaining('useTextProtocol'),
    })
  })
else describe('tx.use: prismaBinary on mysql', () => itJoinsDistributedTransactions('prismaBinary', 'mysql'))
