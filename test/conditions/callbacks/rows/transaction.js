import { kafkaTopic, outsideTransaction, stepHandler } from 'fenbu/transaction'
import { forEach, uniqueName, until } from '../../cell.js'
import {
  callAndRollBack,
  openInbox,
  openOutbox,
  openParticipant,
  openTransactions,
} from '../../setups/sql.js'
import { awaited, retried } from '../kinds.js'

const nothing = async () => {}

/** `open` gets a function that records a success, and returns a use. That use then waits for the next success. */
const untilSuccess = (open) => async (fn) => {
  let successes = 0
  const use = await open(fn, (result) => Promise.resolve(result).then(() => void successes++))
  return async () => {
    const before = successes
    await use()
    await until('success', () => successes > before)
  }
}

const publishing = (topicOf) =>
  untilSuccess(async (...functions) => {
    const { publish } = await openOutbox(topicOf(...functions))
    return () => publish(1)
  })

/** Calls a step with the action that `actionOf` returns. */
const acting = (actionOf) => async (fn) => {
  const { transactions, db } = await openTransactions()
  const step = transactions.step('take', { action: await actionOf(fn, transactions, db), cancel: nothing })
  return () => transactions.run((tx) => tx.call(step, 1))
}

const delivering = (handler) => () => handler(1, { messageId: uniqueName() })

export const rows = {
  ...forEach(['sqlite', 'postgres', 'mysql'], (engine) => {
    const more = { needs: engine === 'sqlite' ? [] : [engine] }
    return {
      [`run on ${engine}`]: awaited(
        ['transaction Transactions.run(work)'],
        async (fn) => {
          const { transactions, db } = await openTransactions(engine)
          return () => transactions.run((tx) => tx.use(db).then(fn))
        },
        more,
      ),
      [`inbox.idempotent on ${engine}`]: awaited(
        ['transaction Inbox.idempotent(handler)'],
        async (fn) => delivering((await openInbox(engine)).inbox.idempotent('audit', fn)),
        more,
      ),
    }
  }),
  idempotent: awaited(['transaction Transactions.idempotent(handler)'], async (fn) => {
    const { transactions, db } = await openTransactions()
    return delivering(transactions.idempotent('audit', db, fn))
  }),
  outsideTransaction: awaited(['transaction outsideTransaction(work)'], async (fn) => {
    const { transactions } = await openTransactions()
    return () => transactions.run(() => outsideTransaction(fn))
  }),
  participant: awaited(['transaction Transactions.participant(methods)'], openParticipant, {
    needs: ['postgres'],
  }),
  action: awaited(
    ['transaction StepFunctions.action'],
    acting((fn) => fn),
  ),
  ...forEach(['confirm', 'cancel'], (name) => ({
    [name]: retried(
      [`transaction StepFunctions.${name}`],
      untilSuccess(async (fn, record) => {
        const { transactions } = await openTransactions()
        const step = transactions.step('take', {
          action: nothing,
          cancel: nothing,
          [name]: () => record(fn()),
        })
        return () =>
          name === 'cancel' ? callAndRollBack(transactions, step) : transactions.run((tx) => tx.call(step, 1))
      }),
    ),
  })),
  guarded: awaited(
    ['transaction Transactions.guarded(work)'],
    acting((fn, transactions, db) => transactions.guarded(db, fn)),
  ),
  stepHandler: awaited(
    ['transaction stepHandler(guarded)'],
    acting(
      (fn) =>
        (input, { metadata }) =>
          stepHandler(fn)(input, { headers: metadata }),
    ),
  ),
  'inbox.guarded': awaited(
    ['transaction Inbox.guarded(work)'],
    acting(async (fn) => (await openInbox()).inbox.guarded(fn)),
  ),
  'inbox.guard': awaited(
    ['transaction Inbox.guard(work)'],
    acting(async (fn) => {
      const { db, inbox } = await openInbox()
      return () => db.transaction().execute((tx) => inbox.guard(tx, fn))
    }),
  ),
  'inbox.keyed': awaited(['transaction Inbox.keyed(work)'], async (fn) => {
    const { db, inbox } = await openInbox()
    return () =>
      db.transaction().execute((tx) => inbox.keyed(tx, { scope: 'ada', key: uniqueName(), request: 1 }, fn))
  }),
  'inbox.once': awaited(['transaction Inbox.once(work)'], async (fn) => {
    const { db, inbox } = await openInbox()
    return () =>
      db.transaction().execute((tx) => inbox.once(tx, { consumer: 'audit', messageId: uniqueName() }, fn))
  }),
  'publish of a topic': retried(
    ['transaction EventTopic.publish'],
    publishing((fn, record) => ({ name: 'paid', publish: () => record(fn()) })),
  ),
  'publish that keeps failing': {
    conditions: ['rejects with undefined'],
    async check() {
      const { outbox, publish } = await openOutbox({ name: 'paid', publish: () => Promise.reject() })
      await publish(1)
      await until('problem', () => outbox.problems.join().includes('publish of "paid" has failed'))
    },
  },
  checkOutboxEvent: awaited(
    ['transaction EventTopic.checkOutboxEvent'],
    publishing((checkOutboxEvent, publish) => ({ name: 'paid', publish, checkOutboxEvent })),
  ),
  'serialize of Kafka': awaited(
    ['transaction KafkaTopicOptions.serialize'],
    publishing((serialize, send) => kafkaTopic({ send }, 'paid', { serialize })),
    { good: String },
  ),
  'send of Kafka': retried(
    ['transaction KafkaProducer.send'],
    publishing((fn, record) => kafkaTopic({ send: () => record(fn()) }, 'paid')),
  ),
}
