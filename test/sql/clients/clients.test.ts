import Libsql from 'libsql'
import { expect, it, onTestFinished } from 'vitest'
import { driverErrorOf, ormOf } from '../../../src/sql/clients/internal.ts'
import { isSqlRefusal } from '../../../src/sql/connection/index.ts'
import { connect, openInbox, openOutbox } from '../../../src/transaction/index.ts'

const topic = { name: 'placed', publish: async () => {} }

it.each([
  ['a URL', 'postgres://me:s3cret@127.0.0.1:1/shop'],
  ['an unknown client', { connect: async () => ({}), query() {} }],
  ['nothing', undefined],
])('the outbox and the inbox refuse %s, and list the clients that they take', async (_, client) => {
  for (const opening of [
    () => openOutbox(client, { service: 'shop', topics: [topic] }),
    () => openInbox(client),
  ]) {
    const error = await opening().catch((thrown) => thrown)
    expect(error).toMatchObject({
      code: 'OPTION_INVALID',
      message: expect.stringContaining('Prisma, Drizzle'),
    })
    expect(error.message).not.toContain('s3cret')
  }
})

it('connect refuses an unknown client that has a connect() of its own', async () => {
  const client = { connect: async () => client, get() {} }
  await expect(connect({ log: 'postgres://127.0.0.1:1/log', databases: { client } })).rejects.toMatchObject({
    code: 'OPTION_INVALID',
    message: expect.stringContaining('a Pool of pg'),
  })
})

it('the outbox refuses bad options, an unknown topic, and an event that is not JSON', async () => {
  const db = new Libsql(':memory:')
  onTestFinished(() => void db.close())
  const invalid = { code: 'OPTION_INVALID' }
  for (const options of [{ topics: [] }, { topics: ['placed'] }, { schema: 'a' }, { leaseMs: 1 }])
    await expect(openOutbox(db, { service: 'shop', topics: [topic], ...options })).rejects.toMatchObject(
      invalid,
    )
  const outbox = await openOutbox(db, { service: 'shop', topics: [topic] })
  db.exec('begin')
  await expect(outbox.publish(db, { ...topic, name: 'other' }, 1)).rejects.toMatchObject(invalid)
  await expect(outbox.publish(db, topic, 1n)).rejects.toMatchObject(invalid)
  expect(db.prepare('select * from fenbu_event').all()).toEqual([])
  db.exec('commit')
  await outbox.close()
})

it('the outbox keeps reporting a refused event while others are published, until it is published too', async () => {
  const db = new Libsql(':memory:')
  onTestFinished(() => void db.close())
  const published = []
  let isRefusing = true
  const publish = async (event) => {
    if (isRefusing && event === 'large') throw new Error('too large')
    published.push(event)
  }
  await using outbox = await openOutbox(db, { service: 'shop', topics: [{ ...topic, publish }] })
  for (const event of ['large', 'small']) {
    db.exec('begin')
    await outbox.publish(db, topic, event)
    db.exec('commit')
    await outbox.flush()
  }
  expect([published, outbox.problems]).toEqual([['small'], [expect.stringContaining('too large')]])
  isRefusing = false
  await expect.poll(() => [published, outbox.problems]).toEqual([['small', 'large'], []])
})

it('does not take a Prisma error code for a refusal by the server, which would report a lost commit as a rollback', async () => {
  const prisma = {
    $connect() {},
    $extends: () => prisma,
    $parent: {},
    _engineConfig: { transactionOptions: { timeout: 5_000 } },
    _extensions: { isEmpty: () => true },
    _originalClient: { _requestHandler: { request() {} } },
    $transaction: (work) => work(prisma),
    $queryRawUnsafe: async (text) =>
      text.startsWith('commit')
        ? Promise.reject(Object.assign(new Error('closed'), { code: 'P1017' }))
        : [{ sum: 1 }],
  }
  const held = await (await ormOf('prisma', prisma)).hold(() => {})
  const error = await held.query('commit', []).catch((thrown) => thrown)
  expect([error.cause.code, isSqlRefusal('postgres', driverErrorOf(error))]).toEqual(['P1017', false])
})
