// No log record or warning has the application's data. Each case makes a module report work that carries a marker.
import { inspect } from 'node:util'
import * as v from 'valibot'
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../src/index.ts'
import { describeError } from '../../../src/platform/base/index.ts'
import { defineService } from '../../../src/rpc/index.ts'
import { startServer } from '../../../src/testing/index.ts'
import { connect as connectTransactions, openInbox, openOutbox } from '../../../src/transaction/index.ts'
import { closing, openShop, recordingTopic } from '../../sql/clients/databases.ts'
import { Declined, HOUR_MS, open, recordLog, recordWarnings } from '../../workflow/setup.ts'

const MARKER = 'xq7-private'
const VALUE = { email: MARKER }
/** Its message quotes the value that it refuses. */
const NUMERIC = v.object({ email: v.number() })

/** An error as drivers and HTTP clients throw it, with the request among its properties. */
const failure = () => Object.assign(new Error('refused'), { data: VALUE, parameters: [MARKER] })
const fail = () => Promise.reject(failure())

async function openApp() {
  const server = await startServer()
  onTestFinished(() => server.close())
  return closing(connect(server.url))
}

/** Calls a service whose handler does `work`. The provider reports what that throws. */
async function inHandler(app, work) {
  await app.provide('shop', { buy: work })
  await app
    .service('shop', { retries: 0 })
    .buy(VALUE)
    .catch(() => {})
}

/** The same for a consumer, which also reports the errors of fenbu that a provider would pass on to its caller. */
async function inConsumer(app, work) {
  await app.queue('work').consume(work, { retryDelaysMs: [] })
  await app.queue('work').send(VALUE)
}

/** Each case resolves with the texts that the reports must have. */
const CASES = {
  async 'a failed RPC handler'() {
    await inHandler(await openApp(), fail)
    return ['refused']
  },

  async 'an RPC argument and a result that do not match their schemas'() {
    const app = await openApp()
    const users = defineService('users', { methods: { add: { input: [NUMERIC] }, get: { output: NUMERIC } } })
    await app.provide(users, { add() {}, get: () => VALUE })
    await app
      .service(users)
      .get()
      .catch(() => {})
    await inConsumer(app, (user) => app.service(users).add(user))
    return ['the result does not match its schema: .email', 'invalid arguments for users.add']
  },

  async 'a failed callback'() {
    const app = await openApp()
    await app.provide('shop', { each: (visit) => visit(VALUE) })
    await app
      .service('shop')
      .each(fail)
      .catch(() => {})
    return ['a function that was passed to']
  },

  async 'a message that fails, does not match its schema, or is no JSON'() {
    const app = await openApp()
    const text = { contentType: 'application/json', encode: (body) => Buffer.from(body), decode: String }
    await app.queue('failing').consume(fail, { retryDelaysMs: [1] })
    await app.queue('checked', { schema: NUMERIC }).consume(() => {})
    await app.queue('parsed').consume(() => {})
    await app.queue('failing').send(VALUE)
    await app.queue('checked').send(VALUE)
    await app.queue('parsed', { codec: text }).send(MARKER)
    return ['refused', 'does not match the schema: email', 'not valid JSON']
  },

  async 'a value of a data set that does not match its schema'() {
    const app = await openApp()
    await inConsumer(app, (user) => app.kv('users', { consistency: 'cp', schema: NUMERIC }).put('one', user))
    return ['does not match the schema: email']
  },

  async "a statement of Drizzle, and one of fenbu's own through it"() {
    const { client, transaction, query } = await openShop('drizzlePostgresJs', 'postgres')
    const topic = recordingTopic()
    const outbox = await closing(openOutbox(client, { service: 'shop', topics: [topic], relay: false }))
    await query('alter table fenbu_event add constraint is_full check (false)')
    const inbox = await closing(openInbox(client))
    const handle = inbox.idempotent('shop', (user, tx) => tx.execute(`select '${user.email}' from missing`))

    const app = await openApp()
    await app.queue('users').consume(handle, { retryDelaysMs: [] })
    await app.queue('users').send(VALUE)
    await inHandler(app, (user) => transaction((tx) => outbox.publish(tx, topic, user)))
    return ['is_full', 'does not exist']
  },

  async 'statements that Knex, Prisma and the databases refuse'() {
    const workflows = await open()
    const refused = async (name, orm, dialect, work) => {
      const { client } = await openShop(orm, dialect)
      await workflows.define(name, (_, { email }) => work(client, email)).start(1, VALUE)
    }
    await refused('statement', 'knex', 'mysql', (knex, email) => knex('absent').insert({ email }))
    await refused('file', 'knex', 'sqlite', (knex, email) => knex('absent').insert({ email }))
    await refused('duplicate', 'driver', 'mysql', async (pool, email) => {
      await pool.query('create table users (email varchar(50) primary key)')
      await pool.query('insert into users values (?), (?)', [email, email])
    })
    await refused('syntax', 'driver', 'postgres', (pool, email) => pool.query('select $1::integer', [email]))
    await refused('arguments', 'prisma', 'postgres', (prisma, email) =>
      prisma.item.create({ data: { email } }),
    )
    return ['Table ', 'no such table', 'Duplicate entry … for key', 'for type integer', 'Argument `']
  },

  async 'a failed saga'() {
    const { client, url } = await openShop('driver', 'postgres')
    const transactions = await closing(connectTransactions({ log: url, databases: { client } }))
    const pay = transactions.step('pay', { action: fail, cancel() {} })
    await inConsumer(await openApp(), (user) => transactions.run((tx) => tx.call(pay, user)))
    return ['refused']
  },

  async 'workflows that fail or are stuck'() {
    const app = await openApp()
    const workflows = await open()
    const retry = { attempts: 1, exhausted: 'stuck' }
    const runs = {
      async compensation(flow) {
        await flow.step('hold', () => VALUE, { compensate: fail })
        throw Declined('no')
      },
      failure: fail,
      key: (flow) => flow.step('load', () => new Map([[MARKER, { [MARKER]: () => {} }]])),
      misplaced: (flow, { email }) => flow.sleep('pause', email),
      parse: (_, { email }) => JSON.parse(email),
      schema: (flow, user) =>
        flow.step('send', () => app.queue('users', { schema: NUMERIC }).send(user), { retry }),
    }
    for (const [name, run] of Object.entries(runs)) await workflows.define(name, run).start(1, VALUE)
    await expect.poll(async () => (await workflows.handle('schema').status(1)).state).toBe('stuck')
    await workflows.advance(HOUR_MS / 60)
    return [
      'is a string',
      'COMPENSATION_FAILED',
      'refused',
      'VALUE_INVALID',
      'not valid JSON',
      'RETRIES_EXHAUSTED',
    ]
  },
}

describe.each(['log records', 'process warnings'])('the %s', (kind) => {
  it.each(Object.keys(CASES))('of %s have none of its values', async (name) => {
    const warnings = recordWarnings().mock.calls
    const records = kind === 'log records' ? recordLog() : []
    const reports = () =>
      inspect([records, warnings], { depth: null, maxArrayLength: null, maxStringLength: null })

    for (const text of await CASES[name]()) await expect.poll(reports, { timeout: 20_000 }).toContain(text)
    expect(reports()).not.toContain(MARKER)
  })
})

it('the caller still gets the whole message of an error whose description lacks the value', async () => {
  const error = await (await openApp())
    .queue('users', { schema: NUMERIC })
    .send(VALUE)
    .catch((thrown) => thrown)
  expect([error.message.includes(MARKER), describeError(error).includes(MARKER)]).toEqual([true, false])
})
