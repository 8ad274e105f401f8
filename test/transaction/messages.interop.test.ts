import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect as connectMq, type MessageHandler } from '../../src/mq/index.ts'
import { startServer } from '../../src/testing/index.ts'
import { connect, type EventTopic, type Transactions } from '../../src/transaction/index.ts'
import { type Bank, type BankServer, sharedBankServer } from './bank.ts'
import { itKeepsMessages, itPassesOpenTransactions } from './messages-contract.ts'

let server: BankServer
beforeAll(async () => {
  server = await sharedBankServer()
})
afterAll(() => server.stop())

const WAIT = { timeout: 30_000 }

interface Created {
  readonly orderId: string
}

async function transactionsOf(bank: Bank, topic: EventTopic<Created>): Promise<Transactions> {
  const { urls, left, right } = bank
  const transactions = await connect({
    log: urls.left,
    databases: { left, right },
    service: 'shop',
    topics: [topic],
  })
  onTestFinished(() => transactions.close())
  return transactions
}

describe('events of transactions', () => {
  itKeepsMessages(async () => (await server.open()).right)
  itPassesOpenTransactions(async () => (await server.open()).right)

  it('a message id with a NUL is refused with a typed error, and its handler does not run', async () => {
    const bank = await server.open()
    const transactions = await transactionsOf(bank, { name: 'unused', publish: async () => {} })
    const handler = vi.fn()
    const handle = transactions.idempotent('pay', bank.right, handler)
    await expect(handle(1, { messageId: 'a\0' })).rejects.toMatchObject({ code: 'OPTION_INVALID' })
    expect(handler).not.toHaveBeenCalled()
  })

  it('are kept in a database that takes part anyway', async () => {
    const bank = await server.open()
    const away = { name: 'created', publish: () => Promise.reject(new Error('the broker is away')) }
    await (await transactionsOf(bank, away)).run(async (tx) => {
      await tx.use(bank.right)
      await tx.publish(away, { orderId: 'a' })
    })
    expect((await bank.right.query('select * from fenbu_event')).rows).toHaveLength(1)
  })

  it('change something once, however often they arrive', async () => {
    const bank = await server.open()
    const broker = await startServer({ only: ['mq'] })
    onTestFinished(() => broker.close())
    const mq = connectMq(broker.amqpUrl)
    onTestFinished(() => mq.close())
    const created = mq.topic<Created>('order.created')
    const transactions = await transactionsOf(bank, created)
    const handled: string[] = []
    const deliver: MessageHandler<Created> = transactions.idempotent(
      'delivery',
      bank.right,
      async (_, tx) => {
        await (await tx.use(bank.right)).query('update account set balance = balance - 1')
      },
    )
    await created.subscribe('delivery', async (event, context) => {
      await Promise.all([deliver(event, context), deliver(event, context)])
      handled.push(context.messageId!)
    })
    await transactions.run((tx) => tx.publish(created, { orderId: 'a' }))
    await vi.waitFor(() => expect(handled).toHaveLength(1), WAIT)
    await created.publish({ orderId: 'a' }, { messageId: handled[0]! })
    await created.publish({ orderId: 'b' }, { messageId: 'another' })
    await vi.waitFor(() => expect(handled).toHaveLength(3), WAIT)
    expect(await bank.balances()).toEqual([100, 98])
  })
})
