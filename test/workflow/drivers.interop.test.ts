// The cases that depend on one driver or database. The deep run repeats those that use sharedMariaDb on MySQL.
import { expect, it, onTestFinished, vi } from 'vitest'
import { sharedMariaDb, sharedPostgres } from '../interop/shared-engines.ts'
import { openShop } from '../platform/orm/databases.ts'
import { openDatabase } from './faults/databases.ts'
import { latch, open } from './setup.ts'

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

it("Prisma's maxWait ends neither a start nor a transaction that waits for a busy pool", async () => {
  const { client, insert, ids } = await openShop('prismaShortWait', 'postgres')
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
  await expect.poll(() => transaction.mock.calls.length).toBeGreaterThan(1)
  await expect(client.$transaction(async () => {})).rejects.toMatchObject({ code: 'P2028' })

  released.resolve()
  await Promise.all([starting, ...holding])
  await Promise.all([order.result(1), order.result(2)])
  expect(await ids()).toEqual([1, 2])
})

/** Each returns the number of rows and index entries that the only connection has read so far. */
const ROWS_READ = {
  async postgres(query) {
    await query('select pg_stat_force_next_flush()')
    const [{ rows }] = await query(`select (select sum(seq_tup_read) from pg_stat_user_tables)
      + (select sum(idx_tup_read) from pg_stat_user_indexes) as rows`)
    return Number(rows)
  },
  mysql: async (query) =>
    (await query(`show session status like 'Handler_read%'`)).reduce(
      (sum, { Value }) => sum + Number(Value),
      0,
    ),
}

it.each([
  ['postgres', sharedPostgres, 'analyze fenbu_workflow'],
  ['mysql', sharedMariaDb, 'analyze table fenbu_workflow'],
])('on %s, a worker reads none of the due runs of other workflows', async (dialect, engine, analyze) => {
  const { client, query, close } = await openDatabase((await engine()).url, 1)
  onTestFinished(close)
  const starter = await open(client, { concurrency: 0 })
  await starter.define('mail', () => {}).start('m')
  for (let doubling = 0; doubling < 13; doubling++)
    await query(`insert into fenbu_workflow (name, id, version, format, state, queue, due_ms, stamp, takeovers, record)
      select name, concat(id, '${String.fromCharCode(97 + doubling)}.'), version, format, state, queue, due_ms, stamp, takeovers, record
      from fenbu_workflow`)
  await starter.define('order', () => {}).start(1)
  await starter.close()
  await query(analyze)

  const before = await ROWS_READ[dialect](query)
  const order = (await open(client)).define('order', () => 'done')
  expect(await order.result(1)).toBe('done')
  expect((await ROWS_READ[dialect](query)) - before).toBeLessThan(2 ** 13 / 2)
})
