import { inspect } from 'node:util'
import { nonRetryable } from 'fenbu/mq'
import { reportOf, withoutLogger } from '../../cell.js'
import { brokerUrl, nextMessage, openConsumer } from '../../setups/mq.js'
import { askConsole, fenbu } from '../../setups/tools.js'

async function deadLetter(handler, report = 'message.dead') {
  const { mq, name, send } = await openConsumer(handler)
  await send(1)
  return { name, report: await reportOf(report), queue: mq.queue(`${name}.dead`) }
}

async function headerOf(handler) {
  const { queue } = await deadLetter(handler)
  return (await nextMessage(queue)).context.headers['fenbu-error']
}

export const rows = {
  'dead letter': { gate: ['a password in a cause'], read: headerOf },
  'dead letter of nonRetryable': {
    read: (fail) => headerOf(() => fail().catch((error) => Promise.reject(nonRetryable(error)))),
  },
  'log message.dead': {
    gate: ['an AggregateError'],
    read: async (fail) => {
      const { stack: _stack, ...error } = (await deadLetter(fail)).report.error
      return error
    },
  },
  'warning of a dead letter': {
    async read(fail) {
      withoutLogger()
      return (await deadLetter(fail, 'FenbuDeadLetter')).report
    },
  },
  'fenbu mq get': {
    read: async (fail) =>
      fenbu('mq', 'get', (await deadLetter(fail)).queue.name, '--errors', '--url', await brokerUrl()),
  },
  console: {
    async read(fail) {
      const { name } = await deadLetter(fail)
      return askConsole(['--mq', await brokerUrl()], 'actions/read-dead-letters', { queue: name })
    },
  },
  requester: {
    isPrivate: true,
    says: /under the message id/,
    gate: ['a cause'],
    async read(fail) {
      const { mq, name } = await openConsumer(fail)
      return mq.queue(name).request(1).catch(inspect)
    },
  },
}
