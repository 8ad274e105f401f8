// The cases that depend on one driver or database. The deep run repeats those that use sharedMariaDb on MySQL.
import { expect, it, onTestFinished, vi } from 'vitest'
import { openInbox } from '../../src/transaction/index.ts'
import { closing, leaseOptions, openShop } from '../sql/clients/databases.ts'
import { HOUR_MS, latch, open, recordWarnings } from './setup.ts'

it.each(['drizzlePostgresJs', 'drizzlePostgresJs4'])(
  'a result of %s keeps its rows and its count, also in a replay',
  async (name) => {
    const { client, raw } = await openShop(name, 'postgres')
    const seen = []
    const note = (result) => void seen.push([result.count, result.command, [...result]])
    const order = (await open(client)).define('order', async (flow) => {
      const insert = (tx) => raw(tx, 'insert into item values (7) returning item_id')
      note(await flow.transaction('insert', insert, { compensate: note }))
      await flow.sleep('replay', 1)
      note(await flow.transaction('delete', (tx) => raw(tx, 'delete from item where item_id = 8')))
      throw new Error('sold out')
    })

    await order.start(1)
    await expect(order.result(1)).rejects.toThrow('sold out')
    const inserted = [1, 'INSERT', [{ itemId: 7 }]]
    expect(seen.slice(-3)).toEqual([inserted, [0, 'DELETE', []], inserted])
  },
)

it('a result of @libsql/client keeps the names of its columns', async () => {
  const { client } = await openShop('drizzle', 'sqlite')
  const order = (await open(client)).define('order', async (flow) => [
    await flow.transaction('insert', (tx) => tx.run('insert into item values (7)')),
    await flow.transaction('read', (tx) => tx.run('select item_id from item')),
  ])

  await order.start(1)
  expect(await order.result(1)).toMatchObject([
    { rowsAffected: 1, lastInsertRowid: 1n },
    { rows: [{ item_id: 7 }] },
  ])
})

it('a result of mysql2 is stored without the packets of its columns', async () => {
  const { client } = await openShop('driver', 'mysql')
  const order = (await open(client)).define('order', (flow) =>
    flow.transaction('read', (tx) => tx.query(`select 'HHKB' as item`)),
  )

  await order.start(1)
  expect(await order.result(1)).toEqual([[{ item: 'HHKB' }], [{ name: 'item', type: expect.any(Number) }]])
})

it.each([
  ['driver', 'postgres', ({ rowCount, rows }) => [rowCount, rows[0].one]],
  ['driver', 'mysql', ([rows, columns]) => [columns.length, Number(rows[0].one)]],
  ['drizzlePostgresJs', 'postgres', (rows) => [rows.count, rows[0].one]],
  ['drizzle', 'sqlite', ({ rows }) => [rows.length, rows[0].one]],
])('a result of %s on %s keeps its members inside another value', async (name, dialect, read) => {
  const { client, raw } = await openShop(name, dialect)
  const select = (tx) => (dialect === 'sqlite' ? tx.run('select 1 as one') : raw(tx, 'select 1 as one'))
  const order = (await open(client)).define('order', async (flow) => {
    const { results } = await flow.transaction('select', async (tx) => ({ results: [await select(tx)] }))
    return read(results[0])
  })
  await order.start(1)
  expect(await order.result(1)).toEqual([1, 1])
})

it("Prisma's maxWait ends no start, transaction or inbox handler that waits for a busy pool", async () => {
  const { client, insert, ids } = await openShop('prismaShortWait', 'postgres')
  const inbox = await closing(openInbox(client))
  const patient = { maxWait: 60_000 }
  const [released, stepBegun, stepEnded] = [latch(), latch(), latch()]
  const transaction = vi.spyOn(client, '$transaction')
  const order = (await open(client)).define('order', async (flow, id) => {
    await flow.step('wait', () => {
      stepBegun.resolve()
      return stepEnded
    })
    await flow.transaction('insert', (tx) => insert(tx, id), { retry: { attempts: 1 } })
  })
  await order.start(1, 1)
  await stepBegun

  // The application takes all ten connections, until one of its own transactions has passed maxWait.
  const taken = Array.from({ length: 10 }, latch)
  const holding = taken.map((each) => client.$transaction(() => each.resolve() ?? released, patient))
  await Promise.all(taken)
  transaction.mockClear()
  stepEnded.resolve()
  const starting = order.start(2, 2)
  const handling = inbox.idempotent('without a signal', (id, tx) => insert(tx, id))(3, { messageId: 'a' })
  await expect.poll(() => transaction.mock.calls.length).toBeGreaterThan(2)
  await expect(client.$transaction(async () => {})).rejects.toMatchObject({ code: 'P2028' })

  released.resolve()
  await Promise.all([starting, handling, ...holding])
  await Promise.all([order.result(1), order.result(2)])
  expect(await ids()).toEqual([1, 2, 3])
})

it.each([
  ['driver', 'postgres'],
  ['kysely', 'postgres'],
  ['driver', 'mysql'],
])(
  'with the %s on %s, close returns the lease of a transaction that it has rolled back',
  async (name, dialect) => {
    recordWarnings()
    const { client, insert, ids, url } = await openShop(name, dialect)
    const options = await leaseOptions(name, url)
    const begun = latch()
    const archive = (work) => (flow) =>
      flow.transaction('archive', work, { timeoutMs: HOUR_MS, retry: { attempts: 1 } })
    const before = await open(client, options)
    await before
      .define(
        'archive',
        archive((tx) => insert(tx, 1).then(() => begun.resolve() ?? latch())),
      )
      .start(1)
    await begun
    await before.close({ drainTimeoutMs: 0 })

    const after = await open(client, options)
    const job = after.define(
      'archive',
      archive(async (tx) => void (await insert(tx, 2))),
    )
    await after.advance(1_000)
    expect([(await job.status(1)).state, await ids()]).toEqual(['completed', [2]])
  },
)

it("without a strict sql_mode, startAll stores nothing after its transaction's end", async () => {
  const { client, query } = await openShop('driver', 'mysql')
  const mail = (await open(client)).handle('mail')
  const connection = await client.getConnection()
  onTestFinished(() => connection.destroy())
  await connection.query(`set sql_mode = ''`)

  await expect(mail.startAll([[1], [2]], { tx: connection })).rejects.toMatchObject({
    code: 'TX_NOT_IN_TRANSACTION',
  })
  expect(await query('select id from fenbu_workflow')).toEqual([])
})
