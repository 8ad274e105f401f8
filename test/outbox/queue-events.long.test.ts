import { readFileSync } from 'node:fs'
import Libsql from 'libsql'
import { expect, it } from 'vitest'
import { z } from 'zod'
import { connect } from '../../src/index.ts'
import { startServer } from '../../src/testing/index.ts'
import { openOutbox } from '../../src/transaction/index.ts'
import { closing, openShop } from '../sql/clients/databases.ts'
import { openFileBank } from '../transaction/file-bank.ts'
import { OLD_TABLE } from './event-rows.ts'

async function open() {
  const server = await closing(startServer({ only: ['mq'] }))
  const app = await closing(connect({ mq: server.amqpUrl }))
  return { server, app, ...(await openShop('driver', 'sqlite')) }
}

/** Returns the list to which the body of each message is added. */
async function listen(queue) {
  const received = []
  await queue.consume((body) => void received.push(body))
  return received
}

it('a queue takes keys, delays and headers, and is kept apart from a topic of its name', async () => {
  const { server, app, client, transaction } = await open()
  const emails = app.queue('emails')
  const steps = app.queue('steps', { ordered: true })
  const topic = app.topic('emails')
  const [mails, ordered, events] = [[], await listen(steps), []]
  await emails.consume((body, { headers }) => void mails.push([body, headers.tenant]))
  await topic.subscribe('audit', (event) => void events.push(event))
  const outbox = await closing(openOutbox(client, { service: 'shop', topics: [emails, steps, topic] }))

  await transaction(async (tx) => {
    await outbox.publish(tx, app.queue('emails'), 'now', { headers: { tenant: 'a' } })
    await outbox.publish(tx, emails, 'later', { delayMs: 3_600_000 })
    await outbox.publish(tx, topic, 'event')
    await outbox.publishAll(
      tx,
      steps,
      [1, 2, 3].map((event) => ({ event, key: 'k' })),
    )
  })
  await outbox.flush()
  await server.settle()
  expect([mails, ordered, events]).toEqual([[['now', 'a']], [1, 2, 3], ['event']])

  await server.settle({ skipMs: 3_600_000 })
  expect(mails.at(-1)).toEqual(['later', undefined])
})

it("refuses before the commit what the queue's options forbid", async () => {
  const { app, client, transaction } = await open()
  const steps = app.queue('steps', { ordered: true, schema: z.number() })
  const outbox = await closing(openOutbox(client, { service: 'shop', topics: [steps] }))
  const publish = (...values) => transaction((tx) => outbox.publish(tx, ...values))

  await expect(publish(steps, 'text', { key: 'k' })).rejects.toMatchObject({ code: 'MQ_BODY_INVALID' })
  await expect(publish(steps, 1)).rejects.toThrow('because it is ordered')
  await expect(publish(app.topic('steps'), 1)).rejects.toThrow('the handle of one of "#.queue.steps"')
})

it.each([
  ['an object', (queue) => ({ name: queue.name })],
  ['a copy', (queue) => ({ ...queue })],
  ['a derived object', (queue) => Object.create(queue)],
])('publishes the stored rows of version 5, and those of %s that wraps the queue', async (_, wrap) => {
  const { app, url } = await open()
  const db = new Libsql(url.slice('sqlite:'.length))
  const emails = app.queue('emails')
  const wrapper = Object.assign(wrap(emails), { publish: (event, options) => emails.send(event, options) })
  const received = await listen(emails)
  await (await openOutbox(db, { service: 'shop', topics: [wrapper] })).close()
  db.exec(OLD_TABLE)
  db.exec(readFileSync(new URL('fixtures/event-rows-5.sql', import.meta.url), 'utf8'))
  db.exec(`insert into fenbu_outbox (message_id, topic, event) values ('a/1', 'emails', '"wrapped"')`)

  await (await openOutbox(db, { service: 'shop', topics: [wrapper] })).close()
  expect(db.prepare('select topic from fenbu_outbox').all()).toMatchObject([{ topic: '#.queue.emails' }])
  await closing(openOutbox(db, { service: 'shop', topics: [wrapper, emails] }))
  await expect.poll(() => received.toSorted()).toEqual(['plain', 'with headers', 'wrapped'])
})

it('tx.publish reaches the queue that transactions.topics names', async () => {
  const { log, left } = await openFileBank()
  const transactions = { log, databases: { left }, topics: ['steps', { queue: 'steps', ordered: true }] }
  const app = await closing(connect('embedded:', { transactions }))
  const received = await listen(app.queue('steps'))

  await app.transactions.run((tx) => tx.publish(app.queue('steps'), 1, { key: 'k' }))
  await expect.poll(() => received).toEqual([1])
})
