import { describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/mq/index.ts'
import { startServer } from '../../src/testing/index.ts'
import { stepHandler } from '../../src/transaction/index.ts'
import { add, commitBeneath, openFileBank } from './file-bank.ts'
import { itKeepsMessages } from './messages-contract.ts'

describe('events and handled messages in an SQLite file', () => {
  itKeepsMessages(async () => (await openFileBank()).right)
})

it('a step that is a message is done once, and not at all if its compensation has overtaken it', async () => {
  const { start, right, balances } = await openFileBank()
  const transactions = await start()
  const server = await startServer({ only: ['mq'] })
  onTestFinished(() => server.close())
  const mq = await connect(server.amqpUrl)
  onTestFinished(() => mq.close())
  const [credits, refunds] = [mq.queue<number>('credits'), mq.queue<number>('refunds')]
  const credit = transactions.step('credit', {
    async action(amount: number, call) {
      for (let copies = 0; copies < 2; copies++) await credits.send(amount, { headers: call.metadata })
    },
    cancel: (amount, call) => refunds.send(-amount, { headers: call.metadata }),
  })
  await transactions.run((tx) => tx.call(credit, 10))
  const failing = transactions.run((tx) => tx.call(credit, 7).then(() => Promise.reject(new Error('no'))))
  await expect(failing).rejects.toThrow('no')

  const book = stepHandler(transactions.guarded(right, (tx, amount: number) => add(tx, right, amount)))
  let handled = 0
  const counted: typeof book = (amount, context) => book(amount, context).then(() => void handled++)
  await refunds.consume(counted)
  await expect.poll(() => handled).toBe(1)
  expect(await balances()).toEqual([100, 100])
  await credits.consume(counted)
  await expect.poll(() => handled).toBe(5)
  expect(await balances()).toEqual([100, 110])
  await expect(book(1, { headers: {} })).rejects.toMatchObject({ code: 'TX_NO_STEP' })
})

it('a message whose handler has sent a commit is not treated as handled until an operator repairs it', async () => {
  const { start, left } = await openFileBank()
  const transactions = await start()
  let calls = 0
  const handle = transactions.idempotent('pay', left, async () => {
    calls++
    await commitBeneath(left)
  })
  const deliver = () => handle(1, { messageId: 'a' })
  await expect(deliver()).rejects.toMatchObject({ code: 'TX_ENDED_WITHIN' })
  await expect(deliver()).rejects.toMatchObject({ code: 'TX_ENDED_WITHIN' })
  await left.query("delete from fenbu_barrier where op = 'unfinished'")
  await deliver()
  expect(calls).toBe(1)
})
