import Libsql from 'libsql'
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect as connectApp } from '../../src/index.ts'
import { connect, openOutbox } from '../../src/transaction/index.ts'
import { openFileBank } from '../transaction/file-bank.ts'
import { gate } from '../transaction/manual-timeout.ts'

const schemaOf = (validate) => ({ '~standard': { version: 1, vendor: 'test', validate } })
const only = (isValid) => (value) => (isValid(value) ? { value } : { issues: [{ message: 'not valid' }] })
const textCodec = {
  contentType: 'text/plain',
  encode: (value) => Buffer.from(value.text.repeat(2)),
  decode: String,
}

/** Each opens an outbox, and returns a function that runs a transaction and counts the events stored in it. */
const OUTBOXES = {
  async openOutbox(options) {
    const db = new Libsql(':memory:')
    const outbox = await openOutbox(db, { service: 'shop', ...options })
    onTestFinished(() => outbox.close().then(() => void db.close()))
    return async (work) => {
      db.exec('begin')
      await work((...given) => outbox.publish(db, ...given))
      const rows = db.prepare(STORED).all()
      db.exec('rollback')
      return rows.map(({ event }) => JSON.parse(event))
    }
  },
  async connect(options) {
    const { log, left } = await openFileBank()
    const transactions = await connect({ log, databases: { left }, service: 'shop', ...options })
    onTestFinished(() => transactions.close())
    return (work) =>
      transactions
        .run(async (tx) => {
          await work((...given) => tx.publish(...given))
          throw await (await tx.use(left)).query(STORED)
        })
        .catch((thrown) => thrown.rows?.map(({ event }) => JSON.parse(event)) ?? Promise.reject(thrown))
  },
}
const STORED = 'select event from fenbu_event order by seq'

/** Topics of a client that cannot reach a broker, because it is closed. */
async function topicsOf(options) {
  const app = await connectApp('embedded:')
  const topics = Object.entries(options).map(([name, each]) => app.topic(name, each))
  await app.close()
  return topics
}

describe.each(Object.entries(OUTBOXES))('publish of %s', (_, open) => {
  it('refuses what could never be published, without a broker, and stores nothing of it', async () => {
    const topics = await topicsOf({
      plain: {},
      checked: { schema: schemaOf(only((value) => value === 'valid' || value instanceof Date)) },
      slow: { schema: schemaOf(async (value) => only(Number.isInteger)(value)) },
      coded: { codec: textCodec },
      'order.*': {},
      ['x'.repeat(237)]: {},
    })
    const [plain, checked, slow, coded, wildcard, long] = topics
    const wrapper = { name: 'wrapper', publish: async () => {} }
    const run = await open({ topics: [...topics, wrapper], maxEventBytes: 40 })
    const stored = await run(async (publish) => {
      for (const [code, ...given] of [
        ['MQ_BODY_INVALID', checked, 'other'],
        // The relay would publish it as a string.
        ['MQ_BODY_INVALID', checked, new Date(0)],
        ['MQ_BODY_INVALID', slow, 'text'],
        ['MQ_BODY_INVALID', coded, { text: 1 }],
        ['TX_EVENT_TOO_LARGE', plain, '键'.repeat(13)],
        ['TX_EVENT_TOO_LARGE', wrapper, 'x'.repeat(39)],
        ['TX_EVENT_TOO_LARGE', coded, { text: 'x'.repeat(21) }],
        ['MQ_BODY_INVALID', slow, 1.5],
        ['OPTION_INVALID', plain, { id: 1n }],
        ['OPTION_INVALID', wildcard, 1],
        ['OPTION_INVALID', long, 1, { delayMs: 60_000 }],
      ])
        await expect(publish(...given), given[0].name).rejects.toMatchObject({ code })
      await publish(checked, 'valid')
      await publish(slow, 1)
      await publish(plain, 'x'.repeat(38))
      await publish(plain, [null, '\0\ud800'])
    })
    expect(stored).toEqual(['valid', 1, 'x'.repeat(38), [null, '\0\ud800']])
  })

  it('refuses headers that could not be stored or sent, and names them', async () => {
    const [plain] = await topicsOf({ plain: {} })
    const run = await open({ topics: [plain] })
    const stored = await run(async (publish) => {
      for (const [named, headers] of [
        ['headers', 'text'],
        ['id', { id: 1n }],
        ['ratio', { ratio: Number.NaN }],
        ['nested', { nested: { a: 1 } }],
        ['bytes', { bytes: Buffer.of(1) }],
        ['CC', { CC: 'other' }],
        ['255', { ['x'.repeat(256)]: 1 }],
        ['16384', { large: '键'.repeat(6_000) }],
      ])
        await expect(publish(plain, 1, { headers }), named).rejects.toMatchObject({
          code: expect.stringMatching(/^(OPTION_INVALID|MQ_SYNTAX_ERROR)$/),
          message: expect.stringContaining(named),
        })
      await publish(plain, 'forwarded', {
        headers: { absent: undefined, 'x-death': [new Map()], tenant: 'a' },
      })
    })
    expect(stored).toEqual(['forwarded'])
  })

  it('refuses values that JSON would damage, also for another codec, and stores a Date as text', async () => {
    const [plain, coded] = await topicsOf({ plain: {}, coded: { codec: textCodec } })
    const run = await open({ topics: [plain, coded] })
    const stored = await run(async (publish) => {
      for (const topic of [plain, coded])
        for (const data of [Number.NaN, new Date(Number.NaN), Buffer.of(1), new Error('declined')])
          await expect(publish(topic, { text: '', data })).rejects.toMatchObject({
            code: 'OPTION_INVALID',
            message: expect.stringContaining('at "data"'),
          })
      await publish(plain, { at: new Date(0) })
    })
    expect(stored).toEqual([{ at: '1970-01-01T00:00:00.000Z' }])
  })

  it('keeps the order of a key when an asynchronous schema answers out of order', async () => {
    const first = gate()
    const validate = (value) =>
      value === 1 ? first.opened.then(() => ({ value })) : Promise.resolve({ value })
    const [steps] = await topicsOf({ steps: { ordered: true, schema: schemaOf(validate) } })
    const run = await open({ topics: [steps] })
    const stored = await run((publish) => {
      setImmediate(first.open)
      return Promise.all([1, 2, 3].map((event) => publish(steps, event, { key: 'k' })))
    })
    expect(stored).toEqual([1, 2, 3])
  })

  it.each(['k\0', 'k\ud800'])('refuses the key %j, which a column cannot hold', async (key) => {
    const [steps] = await topicsOf({ steps: { ordered: true } })
    const run = await open({ topics: [steps] })
    const refused = { code: 'OPTION_INVALID', message: expect.stringContaining('NUL') }
    expect(await run((publish) => expect(publish(steps, 1, { key })).rejects.toMatchObject(refused))).toEqual(
      [],
    )
  })

  it("has the broker's size limit by default", async () => {
    const topic = { name: 'plain', publish: async () => {} }
    const run = await open({ topics: [topic] })
    await run((publish) => expect(publish(topic, 'x'.repeat(2 ** 24 - 1))).rejects.toThrow('is 16777216'))
  })

  it.each(['a\0', 'a\ud800'])('cannot be given the topic %j', async (name) => {
    await expect(open({ topics: [{ name, publish() {} }] })).rejects.toMatchObject({ code: 'OPTION_INVALID' })
  })
})
