import pg from 'pg'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect as connectApp } from '../../src/index.ts'
import { connect, listInDoubt, openInbox, openOutbox } from '../../src/transaction/index.ts'
import { openWorkflows } from '../../src/workflow/index.ts'
import { closing, recordingTopic } from '../sql/clients/databases.ts'
import { EXIT, fenbu } from '../tools/cli/command-line.ts'
import { openFileBank } from './file-bank.ts'
import { openPgPool } from './pools.ts'

const CHANGED = { code: 'OPTION_INVALID', message: expect.stringContaining('its earlier value') }

/** A database that holds its own log. */
async function openShop() {
  const shop = await openPgPool()
  const log = shop.options.connectionString
  const rows = async (text) => (await shop.query(text)).rows
  const warnings = []
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation((text) => void warnings.push(text))
  onTestFinished(() => spy.mockRestore())
  return {
    shop,
    log,
    rows,
    warnings,
    start: (schema, more = {}) => closing(connect({ log, databases: { shop }, schema, ...more })),
    tx: (...words) => fenbu('tx', ...words, '--url', log, '--database', `shop=${log}`),
    schemas: async () =>
      (await rows(`select distinct schemaname from pg_tables where tablename like 'fenbu%' order by 1`)).map(
        ({ schemaname }) => schemaname,
      ),
  }
}

/** Leaves a saga whose compensation keeps failing, and closes the process. */
async function leaveSaga(transactions) {
  const declined = () => Promise.reject(new Error('declined'))
  const pay = transactions.step('pay', { action: async () => {}, cancel: declined })
  await expect(transactions.run((tx) => tx.call(pay, 1).then(declined))).rejects.toThrow('declined')
  await transactions.close()
}

it('keeps every table in the schema, for a saga, a key, an event and a handled message', async () => {
  const { shop, start, schemas, warnings } = await openShop()
  const [stock, topic] = [await openPgPool(), recordingTopic()]
  const transactions = await start('My-Shop', {
    databases: { shop, stock },
    keys: { database: shop },
    service: 'shop',
    topics: [topic],
  })
  const confirm = vi.fn(async () => {})
  const pay = transactions.step('pay', { action: async () => {}, confirm, cancel: async () => {} })
  await transactions.run({ key: 'a' }, async (tx) => {
    await tx.call(pay, 1)
    await (await tx.use(stock)).query('create table sold ()')
    await tx.publish(topic, 'placed')
  })
  await transactions.idempotent('delivery', shop, (_, tx) => tx.call(pay, 2))(1, { messageId: 'm' })
  await expect.poll(() => [confirm.mock.calls.length, topic.events()]).toEqual([2, ['placed']])
  await transactions.close()
  const { rows } = await stock.query(`select tablename from pg_tables where schemaname = 'public'`)
  expect([await schemas(), rows]).toEqual([['My-Shop'], [{ tablename: 'sold' }]])
  expect([transactions.problems, warnings]).toEqual([[], []])
})

describe.each([
  [undefined, 'fenbu'],
  ['fenbu', undefined],
  ['fenbu', 'other'],
])('a change of the schema from %s to %s', (before, after) => {
  const flags = (schema) => (schema ? ['--schema', schema] : [])

  it('is refused while a process runs or a saga is unfinished, and accepted after that', async () => {
    const { start, tx, schemas, warnings } = await openShop()
    const first = await start(before)
    await expect(start(after)).rejects.toMatchObject(CHANGED)
    await leaveSaga(first)
    await expect(start(after)).rejects.toMatchObject(CHANGED)
    expect(await schemas()).toEqual([before ?? 'public'])
    expect((await tx('resolve', '--roll-back-unknown', ...flags(after))).stderr).toEqual(CHANGED.message)

    const [{ gid }] = JSON.parse((await tx('list', '--json', ...flags(before))).stdout)
    expect((await tx('resolve', '--steps-resolved', gid, ...flags(before))).stdout).toBe('1 finished\n')
    expect(await tx('resolve', ...flags(before))).toMatchObject({ exitCode: EXIT.OK })
    await start(after)
    await expect(start(before)).rejects.toMatchObject(CHANGED)
    expect(warnings).toEqual([])
  })
})

describe.each([
  [undefined, 'fenbu'],
  ['fenbu', undefined],
])('a change of the schema from %s to %s with stored rows', (before, after) => {
  const [old, target] = [before ?? 'public', after ?? 'public']
  const flags = after ? ['--schema', after] : []

  /** Expects a refusal that names the table, and returns the statements that it advises. */
  async function adviceOf(starting, table, module) {
    const { code, message } = await starting.catch((error) => error)
    expect([code, message]).toEqual([
      'ENGINE_TABLE_MISSING',
      expect.stringContaining(`rows in ${old}.${table}.`),
    ])
    expect(message).toContain(['run once: fenbu schema migrate URL --for', module, ...flags].join(' '))
    return /move the tables: (.*)\. Only if/.exec(message)[1]
  }

  it.each(['fenbu_event', 'fenbu_outbox'])(
    'openOutbox refuses to hide rows of %s, until the tables are moved',
    async (table) => {
      const { shop, rows, schemas } = await openShop()
      const open = async (schema, more = {}) =>
        (await openOutbox(shop, { service: 'shop', topics: [recordingTopic()], schema, ...more })).close()
      await open(before)
      await rows(
        `create table if not exists ${old}.fenbu_outbox (message_id text primary key, topic text, event text, due_ms bigint)`,
      )
      await rows(
        `insert into ${old}.${table} values ('a/1', 'other', '1', 0${table === 'fenbu_event' ? `, '{}'` : ''})`,
      )

      await adviceOf(open(after, { createTables: false }), table, 'outbox')
      const move = await adviceOf(open(after), table, 'outbox')
      expect(await schemas()).toEqual([old])
      await rows(move)
      await open(after)
      expect(await schemas()).toEqual([target])
    },
  )

  it('openWorkflows refuses to hide runs', async () => {
    const { shop } = await openShop()
    const workflows = await openWorkflows(shop, { schema: before, concurrency: 0 })
    await workflows.define('job', () => 'done').start('a', 1)
    await workflows.close()
    await adviceOf(openWorkflows(shop, { schema: after }), 'fenbu_workflow', 'workflow')
  })

  it('connect and openInbox refuse to hide handled messages, until the tables are moved', async () => {
    const { shop, start, rows, schemas, warnings } = await openShop()
    const handler = vi.fn(async () => {})
    const deliver = async (transactions) => {
      await transactions.idempotent('delivery', shop, handler)(1, { messageId: 'm' })
      await transactions.close()
    }
    await deliver(await start(before))
    await adviceOf(openInbox(shop, { schema: after }), 'fenbu_barrier', 'inbox')
    const move = await adviceOf(start(after), 'fenbu_barrier', 'transaction')
    expect(await schemas()).toEqual([old])
    await rows(move)
    await deliver(await start(after))
    expect([handler.mock.calls.length, await schemas(), warnings]).toEqual([1, [target], []])
  })

  it('a second service starts after fenbu schema migrate, which names the rows that it does not move', async () => {
    const { log, shop, warnings } = await openShop()
    const handler = vi.fn(async () => {})
    const deliver = async (schema) =>
      (await closing(openInbox(shop, { schema }))).idempotent('delivery', handler)(1, { messageId: 'm' })
    await deliver(before)
    expect(await fenbu('schema', 'migrate', log, '--for', 'inbox', ...flags)).toMatchObject({
      exitCode: EXIT.OK,
      stderr: expect.stringContaining(`alter table ${old}.fenbu_barrier set schema ${target}`),
    })
    await deliver(after)
    await deliver(before)
    expect([handler.mock.calls.length, warnings]).toEqual([2, []])
  })
})

it('lets two services share a database, each with its own schema, without a warning', async () => {
  const { shop, start, rows, warnings } = await openShop()
  const handler = vi.fn(async () => {})
  for (const schema of ['orders', 'billing', 'orders', 'billing']) {
    await start(schema, { databases: { [schema]: shop } })
    await (await openOutbox(shop, { service: 'shop', topics: [recordingTopic()], schema })).close()
    await rows(`insert into ${schema}.fenbu_event values (gen_random_uuid(), 'other', '1', 0, '{}')`)
    await (await closing(openInbox(shop, { schema }))).idempotent('delivery', handler)(1, { messageId: 'm' })
  }
  expect([handler.mock.calls.length, warnings]).toEqual([2, []])

  await expect(start('stock', { databases: { orders: shop } })).rejects.toThrow(
    'give the databases other names',
  )
  await expect(openInbox(shop)).rejects.toThrow('Only if they belong to another service')
})

it('leaves alone the log of other databases, and only warns of one that a search_path has chosen', async () => {
  const { log, shop, start, rows, warnings } = await openShop()
  await start('billing', { databases: { billing: await openPgPool() } })
  await rows('create schema tenant; create table tenant.orders ()')
  await start(undefined, { log: `${log}?options=-c%20search_path%3Dtenant` })
  expect(warnings).toEqual([])
  await start(undefined)
  expect(warnings).toEqual([expect.stringContaining('the decision log in the schema tenant')])
  // Both logs are in use, and each can still be drained.
  expect(await listInDoubt({ log, databases: { shop }, schema: 'tenant' })).toEqual([])
})

it('works without DDL after fenbu schema migrate, through the application and a client as the log', async () => {
  const { log, shop, start, schemas } = await openShop()
  await expect(start('fenbu', { createTables: false })).rejects.toThrow('--for log --schema fenbu')
  await fenbu('schema', 'migrate', log, '--for', 'log', '--schema', 'fenbu')
  await expect(start('fenbu', { createTables: false })).rejects.toThrow('--for transaction --schema fenbu')
  await fenbu('schema', 'migrate', log, '--for', 'transaction', '--schema', 'fenbu')
  const client = new pg.Client(log)
  await client.connect()
  onTestFinished(() => client.end())
  const transactions = { log: client, databases: { shop }, schema: 'fenbu' }
  const app = await closing(connectApp({ registry: 'static:' }, { createTables: false, transactions }))
  await leaveSaga(app.transactions)
  expect([await listInDoubt(transactions), await schemas()]).toMatchObject([[{ steps: ['pay'] }], ['fenbu']])
})

it('refuses a name that needs quoting or is too long, and a schema without PostgreSQL', async () => {
  const [{ start }, { log, left }] = [await openShop(), await openFileBank()]
  const invalid = { code: 'OPTION_INVALID', message: expect.stringContaining('schema') }
  for (const schema of ['', 'a"b', '库'.repeat(22), 1])
    await expect(start(schema)).rejects.toMatchObject(invalid)
  await expect(connect({ log, databases: { left }, schema: 'fenbu' })).rejects.toMatchObject(invalid)
})
