import assert from 'node:assert/strict'
import { kafkaTopic } from 'fenbu/transaction'
import { forEach, uniqueName, until } from '../../cell.js'
import { openMq } from '../../setups/mq.js'
import {
  callAndRollBack,
  openInbox,
  openOutbox,
  openParticipant,
  openTransactions,
  SQL_SERVERS,
} from '../../setups/sql.js'
import { BINARY, carrier, ERROR, isRun, JSON_TEXT, keyed, label, REFUSED, validated } from '../kinds.js'

/** Returns a function that publishes an event, and resolves with what `read` takes from the handler's arguments. */
async function relaying(open, options, read = (body) => body) {
  const arrived = []
  const topic = (await openMq()).topic(uniqueName(), options)
  await topic.subscribe('audit', (...message) => void arrived.push(read(...message)))
  const { publish } = await open(topic)
  return (...event) => publish(...event).then(() => until('event', () => arrived.shift()))
}

async function openPublisher(topic) {
  const { transactions } = await openTransactions('sqlite', { service: 'shop', topics: [topic] })
  return { publish: (event) => transactions.run((tx) => tx.publish(topic, event)) }
}

export const rows = {
  'tx.publish': carrier(['transaction Transaction.publish(event)'], JSON_TEXT, () => relaying(openPublisher)),
  'schema of tx.publish': validated(JSON_TEXT, (schema) => relaying(openPublisher, { schema })),
  'schema of an outbox': validated(JSON_TEXT, (schema) => relaying(openOutbox, { schema })),
  Kafka: carrier(
    [],
    JSON_TEXT,
    async () => {
      const sent = []
      const { publish } = await openOutbox(
        kafkaTopic({ send: async ({ messages }) => sent.push(...messages) }, 'paid'),
      )
      return async (event) => {
        await publish(event)
        return JSON.parse((await until('message', () => sent.shift())).value)
      }
    },
    { gate: [ERROR] },
  ),
  'remote participant': carrier(
    ['transaction ParticipantOf(values)'],
    BINARY,
    () => openParticipant(async (_tx, value) => value),
    { needs: ['postgres'] },
  ),
  ...forEach(SQL_SERVERS, (engine) => {
    const more = { needs: [engine] }
    const open = (topic) => openOutbox(topic, engine)
    return {
      [`input of a step on ${engine}`]: carrier(
        ['transaction Transaction.call(input)'],
        { ...JSON_TEXT, 'a Date': REFUSED, 'an object with toJSON': REFUSED },
        async () => {
          const { transactions } = await openTransactions(engine)
          const inputs = []
          const record = async (input) => void inputs.push(input)
          const step = transactions.step('take', { action: record, cancel: record })
          return async (input) => {
            await callAndRollBack(transactions, step, input)
            await until('compensation', () => inputs.length === 2)
            assert.deepEqual(inputs.pop(), inputs[0])
            return inputs.pop()
          }
        },
        more,
      ),
      [`outbox on ${engine}`]: carrier(
        ['transaction Outbox.publish(event)'],
        JSON_TEXT,
        () => relaying(open),
        more,
      ),
      [`publishAll on ${engine}`]: carrier(
        ['transaction OutboxEvent.event'],
        JSON_TEXT,
        () => relaying(async (topic) => ({ publish: (await open(topic)).publishWithAnother })),
        more,
      ),
      [`key of an event on ${engine}`]: label(async () => {
        const publish = await relaying(open, { ordered: true }, (_, { key }) => key)
        return (key) => publish(1, { key })
      }, more),
      [`header of an event on ${engine}`]: label(async () => {
        const publish = await relaying(open, {}, (_, { headers }) => headers.note)
        return (note) => publish(1, { headers: { note } })
      }, more),
      [`stored result of a run on ${engine}`]: carrier(
        ['transaction RunOptions.request'],
        BINARY,
        async () => {
          const { transactions } = await openTransactions(engine)
          return async (request) => {
            const options = { key: uniqueName(), request }
            await transactions.run(options, async () => request)
            return transactions.run(options, assert.fail)
          }
        },
        more,
      ),
      [`stored result of a keyed request on ${engine}`]: carrier(
        ['transaction KeyedRequest.request'],
        BINARY,
        async () => {
          const { db, inbox } = await openInbox(engine)
          return async (value) => {
            const request = { scope: 'ada', key: uniqueName(), request: [value] }
            const run = (work) => db.transaction().execute((tx) => inbox.keyed(tx, request, work))
            await run(async () => value)
            return run(assert.fail)
          }
        },
        more,
      ),
      [`key of a keyed request on ${engine}`]: keyed(async () => {
        const { db, inbox } = await openInbox(engine)
        return (key) =>
          isRun((work) =>
            db.transaction().execute((tx) => inbox.keyed(tx, { scope: 'ada', key, request: 1 }, work)),
          )
      }, more),
      [`key of a run on ${engine}`]: keyed(async () => {
        const { transactions } = await openTransactions(engine)
        return (key) => isRun((work) => transactions.run({ key }, work))
      }, more),
      [`message id of an inbox on ${engine}`]: keyed(
        async () => {
          const { inbox } = await openInbox(engine)
          return (messageId) => isRun((work) => inbox.idempotent('audit', work)(1, { messageId }))
        },
        { ...more, collides: ['half an emoji'] },
      ),
    }
  }),
}
