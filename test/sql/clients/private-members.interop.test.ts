import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { replaceMethod } from '../../../src/sql/clients/internal.ts'
import { connect, openInbox, openOutbox } from '../../../src/transaction/index.ts'
import { openWorkflows } from '../../../src/workflow/index.ts'
import { isMySql } from '../../interop/real-mariadb.ts'
import { load } from './clients.mjs'
import { closing, openShop, recordingTopic } from './databases.ts'

/** A view of an object in which some members have other values. */
const changed = (target, members) =>
  new Proxy(target, { get: (_, name) => (Object.hasOwn(members, name) ? members[name] : target[name]) })

/** As if a later version had renamed a member of Prisma's operations. */
const withoutInternalParams = (prisma) =>
  changed(prisma, {
    $extends: ({ query }) =>
      prisma.$extends({
        query: { $allOperations: ({ __internalParams, ...others }) => query.$allOperations(others) },
      }),
  })

/** As if a query runner of TypeORM took its connection in another way. */
const withoutConnect = (source) =>
  changed(source, {
    createQueryRunner: () => changed(source.createQueryRunner(), { query: (text) => source.query(text) }),
  })

/** As if Drizzle's transaction took its connection later. */
const withLateCheckout = (db) =>
  changed(db, { transaction: (work) => Promise.resolve().then(() => db.transaction(work)) })

describe('a client is checked for the private members that fenbu uses', () => {
  it.each([
    ['prisma', '_engineConfig', (prisma) => changed(prisma, { _engineConfig: undefined })],
    ['prisma', '__internalParams', withoutInternalParams],
    ['drizzlePostgresJs', 'session.prepareQuery', (db) => changed(db, { session: {} })],
    ['typeorm', 'connect', withoutConnect],
    [
      'kysely',
      'withConnectionProvider',
      (db) =>
        changed(db, {
          isTransaction: false,
          getExecutor: () => changed(db.getExecutor(), { withConnectionProvider: undefined }),
        }),
    ],
    [
      'knex',
      'client._query',
      (knex) => changed(knex, { client: changed(knex.client, { _query: undefined }) }),
    ],
    ['sequelize', 'Query.run', (db) => changed(db, { dialect: {} })],
    [
      'prisma',
      '_requestHandler',
      (prisma) =>
        changed(prisma, { _originalClient: {}, $extends: (extension) => prisma.$extends(extension) }),
    ],
    ['knex', 'runner', (knex) => changed(knex, { client: changed(knex.client, { runner: () => ({}) }) })],
    ['drizzle', 'transaction()', withLateCheckout],
  ])('%s is refused only without %s', async (name, member, change) => {
    const { client, url } = await openShop(name, 'postgres')
    await closing(openInbox(client))

    const refusal = { code: 'OPTION_INVALID', message: expect.stringContaining(member) }
    await expect(openInbox(change(client))).rejects.toMatchObject(refusal)
    await expect(connect({ log: url, databases: { client: change(client) } })).rejects.toMatchObject(refusal)
  })
})

it('Prisma is refused at the start if the server cannot prepare its statements', async () => {
  const { client } = await openShop('prismaBinary', 'mysql')
  // MariaDB prepares every statement, so the error of MySQL is simulated there.
  if (!isMySql) {
    await closing(openInbox(client))
    const unsupported = Object.assign(new Error('not supported yet'), { errno: 1295, sqlState: 'HY000' })
    replaceMethod([client._requestHandler, 'request'], ([request], original) =>
      request.args.query.startsWith('show errors') ? Promise.reject(unsupported) : original(request),
    )
  }

  const refusal = { code: 'OPTION_INVALID', message: expect.stringContaining('useTextProtocol: true') }
  await expect(openInbox(client)).rejects.toMatchObject(refusal)
  await expect(openOutbox(client, { service: 'shop', topics: [recordingTopic()] })).rejects.toMatchObject(
    refusal,
  )
  await expect(openWorkflows(client)).rejects.toMatchObject(refusal)
})

it.each(['docs', 'docs/zh-CN'])('the ORM guide in %s lists the versions that the tests use', (folder) => {
  const rows = readFileSync(`${folder}/guide/sql-orm.md`, 'utf8').matchAll(/^\| `(\S+)` \| ([\d.]+) \|$/gm)
  const { dependencies } = load('./package.json')
  const packages = ['@prisma/client', 'drizzle-orm', 'typeorm', 'kysely', 'knex', 'sequelize']
  expect([...rows].map(([, name, version]) => [name, version])).toEqual(
    packages.map((name) => [name, dependencies[name]]),
  )
})

it('a replaced method follows a later patch of its prototype, and is restored', () => {
  const prototype = { connect: () => 'first' }
  const pool = Object.create(prototype)
  const restore = replaceMethod([pool, 'connect'], (values, original) => `${original(...values)}, observed`)
  prototype.connect = (name) => `patched for ${name}`
  expect(pool.connect('a')).toBe('patched for a, observed')

  restore()
  expect(Object.getOwnPropertyNames(pool)).toEqual([])
})
