import { onTestFinished } from 'vitest'
import { connect, openInbox } from '../../src/transaction/index.ts'
import { callFrom, MemoryRegistry, serve } from '../rpc/fixture.ts'

/** A transaction manager over two pools, whose tables `item` record what has committed. */
export async function openShop(log: string, first, second, options = {}) {
  const transactions = await connect({
    log,
    databases: { first, second },
    keys: { database: first },
    ...options,
  })
  onTestFinished(() => transactions.close())
  let ids = 0
  const write = async (tx, pool = first) => {
    await (await tx.use(pool)).query(`insert into item values (${++ids})`)
  }
  const step = (action, name = 'step') => transactions.step(name, { action, cancel: async () => {} })
  return {
    log,
    transactions,
    first,
    second,
    write,
    step,
    guarded: (pool = first) => transactions.guarded(pool, (tx) => write(tx, pool)),
  }
}

/** Provides a service in this process, and returns its client on a real socket. */
export async function provideHere(service: object, onHandlerFailure = () => {}) {
  const registry = new MemoryRegistry()
  await (await serve(registry, { onHandlerFailure })).provide('own', service)
  return callFrom(registry).service('own', { timeoutMs: 60_000 })
}

async function inboxOf(pool) {
  const inbox = await openInbox(pool)
  onTestFinished(() => inbox.close())
  return inbox
}

/**
 * Every kind of transaction. `size` is the smallest pool on which it fits, `rows` the number of items that it writes, and
 * `prepare` returns the function that runs one.
 */
export const KINDS = [
  {
    kind: 'a plain transaction',
    size: 1,
    rows: 1,
    prepare:
      ({ transactions, write }) =>
      () =>
        transactions.run((tx) => write(tx)),
  },
  {
    kind: 'two databases in opposite orders',
    size: 1,
    rows: 2,
    prepare:
      ({ transactions, write, first, second }) =>
      (at) =>
        transactions.run(async (tx) => {
          for (const pool of at % 2 ? [first, second] : [second, first]) await write(tx, pool)
        }),
  },
  {
    kind: 'two databases at once',
    size: 1,
    rows: 2,
    prepare:
      ({ transactions, write, first, second }) =>
      (at) =>
        transactions.run((tx) =>
          Promise.all((at % 2 ? [first, second] : [second, first]).map((pool) => write(tx, pool))),
        ),
  },
  {
    kind: 'a step before the first connection',
    size: 1,
    rows: 2,
    prepare({ transactions, write, step, guarded }) {
      const reserve = step(guarded())
      return () => transactions.run((tx) => tx.call(reserve, null).then(() => write(tx)))
    },
  },
  {
    kind: 'a keyed saga',
    size: 2,
    rows: 2,
    prepare({ transactions, write, step, guarded }) {
      const reserve = step(guarded())
      return (at) =>
        transactions.run({ key: `key ${at}` }, (tx) => tx.call(reserve, null).then(() => write(tx)))
    },
  },
  {
    kind: 'a keyed TCC transaction over two databases, with parallel steps',
    size: 2,
    rows: 3,
    prepare({ transactions, write, guarded, first, second }) {
      const steps = [first, second].map((pool, at) => {
        const settle = transactions.guarded(pool, async () => {})
        return transactions.step(`step ${at}`, { action: guarded(pool), confirm: settle, cancel: settle })
      })
      return (at) =>
        transactions.run({ key: `key ${at}` }, async (tx) => {
          await write(tx, second)
          await Promise.all(steps.map((each) => tx.call(each, null)))
        })
    },
  },
  {
    kind: 'an idempotent handler with a step',
    size: 2,
    rows: 1,
    prepare({ transactions, step, guarded, first }) {
      const reserve = step(guarded())
      const handle = transactions.idempotent('consumer', first, (_, tx) => tx.call(reserve, null))
      return (at) => handle(at, { messageId: `message ${at}` })
    },
  },
  {
    kind: 'a keyed saga whose step queries the pool directly',
    size: 2,
    rows: 1,
    prepare({ transactions, step, first }) {
      const reserve = step(async () => void (await first.query('insert into item values (0)')))
      return (at) => transactions.run({ key: `key ${at}` }, (tx) => tx.call(reserve, null))
    },
  },
  {
    kind: 'an independent transaction',
    size: 2,
    rows: 2,
    prepare:
      ({ transactions, write }) =>
      () =>
        transactions.run(async (tx) => {
          await write(tx)
          await transactions.run({ independent: true }, (inner) => write(inner))
        }),
  },
  {
    kind: 'an independent transaction in a step of a keyed one',
    size: 3,
    rows: 1,
    prepare({ transactions, write, step, first }) {
      const audit = () => transactions.run({ independent: true }, (inner) => write(inner))
      const reserve = step(transactions.guarded(first, audit))
      return (at) => transactions.run({ key: `key ${at}` }, (tx) => tx.call(reserve, null))
    },
  },
  {
    kind: 'a transaction of a second manager, which has another name for the pool',
    size: 2,
    rows: 2,
    async prepare({ log, transactions, write, first }) {
      const other = await connect({ log, databases: { alias: first } })
      onTestFinished(() => other.close())
      return (at) => {
        const [outer, inner] = at % 2 ? [transactions, other] : [other, transactions]
        return outer.run(async (tx) => {
          await write(tx)
          await inner.run({ independent: true }, (nested) => write(nested))
        })
      }
    },
  },
  {
    kind: 'a call to the own process, through a second service',
    size: 2,
    rows: 2,
    async prepare({ transactions, write, onHandlerFailure }) {
      const service = { forward: () => own.write(), write: () => transactions.run((tx) => write(tx)) }
      const own = await provideHere(service, onHandlerFailure)
      return () => transactions.run((tx) => write(tx).then(() => own.forward()))
    },
  },
  {
    kind: 'a keyed saga with a remote step in the own process',
    size: 2,
    rows: 1,
    async prepare({ transactions, step, guarded }) {
      const own = await provideHere({ reserve: guarded() })
      const reserve = step((_, call) => own.with(call).reserve())
      return (at) => transactions.run({ key: `key ${at}` }, (tx) => tx.call(reserve, null))
    },
  },
  {
    kind: 'two remote XA branches in the own process, before a local one',
    size: 3,
    rows: 3,
    async prepare({ transactions, write, first }) {
      const own = await provideHere(transactions.participant(first, { take: (tx) => write(tx) }))
      const service = transactions.service('own', own)
      return () =>
        transactions.run(async (tx) => {
          await service.in(tx).take()
          await service.in(tx).take()
          await write(tx)
        })
    },
  },
  {
    kind: 'an inbox handler whose saga has a step behind the same inbox',
    size: 2,
    rows: 1,
    async prepare({ transactions, write, step, first }) {
      const inbox = await inboxOf(first)
      const reserve = step(inbox.guarded((connection) => write({ use: () => connection })))
      const handle = inbox.idempotent('consumer', () => transactions.run((tx) => tx.call(reserve, null)))
      return (at) => handle(at, { messageId: `message ${at}` })
    },
  },
]

/** Runs `count` callers at once, and returns the errors of those that fail. */
export async function failuresOf(count: number, call: (at: number) => Promise<unknown>) {
  const results = await Promise.allSettled(Array.from({ length: count }, (_, at) => call(at)))
  return results.flatMap((result) => (result.status === 'rejected' ? [result.reason] : []))
}
