import { readFileSync } from 'node:fs'
import { setImmediate } from 'node:timers/promises'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { ormOf, replaceMethod } from '../../../src/platform/orm/internal.ts'
import { openInbox } from '../../../src/transaction/index.ts'
import { load } from './clients.mjs'
import { closing, openShop } from './databases.ts'

/** Returns a function that lists the warnings of a missing member. */
function recordWarnings() {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  onTestFinished(() => warn.mockRestore())
  return () =>
    warn.mock.calls.filter(([, options]) => options?.type === 'FenbuUntestedOrm').map(([text]) => text)
}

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
  ])('%s warns only without %s', async (name, member, change) => {
    const { client } = await openShop(name, 'postgres')
    const warnings = recordWarnings()
    await ormOf('the client', client)
    expect(warnings()).toEqual([])

    await ormOf('the client', change(client))
    expect(warnings()).toEqual([expect.stringContaining(member)])
  })

  it('Drizzle warns once if its transaction takes the connection later', async () => {
    const { client, insert, ids } = await openShop('drizzle', 'postgres')
    const warnings = recordWarnings()
    const deliver = async (db, ...messages) => {
      const handle = (await closing(openInbox(db))).idempotent('c', (id, tx) => insert(tx, id))
      for (const id of messages) await handle(id, { messageId: `m${id}` })
    }
    await deliver(client, 1)
    expect(warnings()).toEqual([])

    const transaction = (work) => setImmediate().then(() => client.transaction(work))
    await deliver(changed(client, { transaction }), 2, 3)
    expect([warnings(), await ids()]).toEqual([[expect.stringContaining('transaction()')], [1, 2, 3]])
  })
})

it.each(['docs', 'docs/zh-CN'])('the ORM guide in %s lists the versions that the tests use', (folder) => {
  const rows = readFileSync(`${folder}/guide/transaction/orm.md`, 'utf8').matchAll(
    /^\| `(\S+)` \| ([\d.]+) \|$/gm,
  )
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
