import { kafkaTopic } from 'fenbu/transaction'
import { forEach, reportOf, until } from '../../cell.js'
import {
  callAndRollBack,
  openOutbox,
  openParticipant,
  openTransactions,
  SQL_SERVERS,
} from '../../setups/sql.js'
import { askConsole, fenbu } from '../../setups/tools.js'

const firstProblem = (owner) => until('problem', () => owner.problems[0])

async function stuckSaga(cancel, engine) {
  const opened = await openTransactions(engine)
  const { transactions } = opened
  await callAndRollBack(transactions, transactions.step('refund', { action: async () => {}, cancel }))
  return { ...opened, problem: await firstProblem(transactions) }
}

/** Closing the outbox stores the failure. */
async function stuckEvent(topic, engine) {
  const { outbox, url, publish } = await openOutbox(topic, engine)
  await publish(1)
  const problem = await firstProblem(outbox)
  await outbox.close()
  return { url, problem }
}

export const rows = {
  'problems of a saga': {
    covers: ['transaction Transactions.problems'],
    gate: ['a cause'],
    read: async (fail) => (await stuckSaga(fail)).problem,
  },
  'log transaction.stuck': { read: (fail) => stuckSaga(fail).then(() => reportOf('transaction.stuck')) },
  ...forEach(SQL_SERVERS, (engine) => ({
    [`fenbu tx list on ${engine}`]: {
      covers: ['transaction InDoubt.problem'],
      needs: [engine],
      gate: engine === 'postgres' ? ['unprintable text'] : [],
      async read(fail) {
        const { transactions, log, url } = await stuckSaga(fail, engine)
        await transactions.close()
        return fenbu('tx', 'list', '--url', log, '--database', `db=${url}`)
      },
    },
  })),
  'problems of tx.publish': {
    async read(publish) {
      const topic = { name: 'paid', publish }
      const { transactions } = await openTransactions('sqlite', { service: 'shop', topics: [topic] })
      await transactions.run((tx) => tx.publish(topic, 1))
      return firstProblem(transactions)
    },
  },
  'log of a participant': {
    needs: ['postgres'],
    read: async (fail) => (await openParticipant(fail))().catch(() => reportOf('handler.failed')),
  },
  'message of TX_ABORTED': {
    isPrivate: true,
    async read(action) {
      const { transactions } = await openTransactions()
      const step = transactions.step('charge', { action, cancel: async () => {} })
      return transactions.run((tx) => tx.call(step, 1).catch(() => {})).catch(({ message }) => message)
    },
  },
  'problems of an outbox': {
    covers: ['transaction Outbox.problems'],
    gate: ['a cause'],
    read: async (publish) => (await stuckEvent({ name: 'paid', publish })).problem,
  },
  'problems of Kafka': { read: async (send) => (await stuckEvent(kafkaTopic({ send }, 'paid'))).problem },
  ...forEach(SQL_SERVERS, (engine) => ({
    [`fenbu outbox list on ${engine}`]: {
      needs: [engine],
      read: async (publish) =>
        fenbu('outbox', 'list', '--url', (await stuckEvent({ name: 'paid', publish }, engine)).url),
    },
  })),
  'console of an outbox': {
    read: async (publish) =>
      askConsole(['--outbox', (await stuckEvent({ name: 'paid', publish })).url], 'views/outbox'),
  },
}
