import Libsql from 'libsql'
import { expect, it, onTestFinished } from 'vitest'
import { connect, nonRetryable, retryAfter } from '../../src/mq/index.ts'
import { startServer } from '../../src/testing/index.ts'
import { openInbox } from '../../src/transaction/index.ts'
import { add, openFileBank } from '../transaction/file-bank.ts'

it('retryAfter and nonRetryable reach the consumer through a transaction, a nested one and the inbox', async () => {
  const { start, left, balances } = await openFileBank()
  const transactions = await start()
  const database = new Libsql(':memory:')
  const inbox = await openInbox(database)
  onTestFinished(() => inbox.close().then(() => void database.close()))
  const server = await startServer({ only: ['mq'] })
  onTestFinished(() => server.close())
  const mq = connect(server.amqpUrl)
  onTestFinished(() => mq.close())

  const declined = new Error('declined')
  const fail = async ({ attempt }) => {
    throw attempt === 1 ? retryAfter(10, new Error('busy')) : nonRetryable(declined)
  }
  const handlers = {
    idempotent: transactions.idempotent('pay', left, (n, tx, context) =>
      add(tx, left, n).then(() => fail(context)),
    ),
    // The outer transaction rejects with an error of its own.
    nested: (_, context) => transactions.run(() => transactions.run(() => fail(context)).catch(() => {})),
    inbox: inbox.idempotent('pay', (_, _tx, context) => fail(context)),
  }
  for (const [name, handle] of Object.entries(handlers)) {
    const dead = []
    const onDead = (error, { attempt }) => void dead.push([error, attempt])
    await mq.queue(name).consume(handle, { retryDelaysMs: [600_000, 10], onDead })
    await mq.queue(name).send(5)
    await expect.poll(() => dead).toEqual([[declined, 2]])
  }
  expect(await balances()).toEqual([100, 100])
})
