import { openWorkflows, type Workflows } from 'fenbu/workflow'
import Libsql from 'libsql'
import { expect, expectTypeOf, it } from 'vitest'

it('the types of inputs, results, signals and transactions follow from the definition', async () => {
  const db = new Libsql(':memory:')
  await using workflows = await openWorkflows(db)
  const order = workflows.define('order', async (flow, input: { pieces: number }) => {
    const pieces = await flow.step('count', async () => input.pieces, {
      compensate: (result) => expectTypeOf(result).toEqualTypeOf<number | undefined>(),
    })
    const isOpen = await flow.transaction('look', (tx) => tx.inTransaction, {
      compensate: (result) => expectTypeOf(result).toEqualTypeOf<boolean>(),
    })
    expectTypeOf(await flow.waitFor<string>('late', { timeoutMs: 0 })).toEqualTypeOf<string | undefined>()
    return { pieces, isOpen, paid: await flow.waitFor<string>('paid') }
  })
  expectTypeOf(order.start).parameter(1).toEqualTypeOf<{ pieces: number }>()
  await workflows.define('without input', () => {}).start(1)

  await order.start(1, { pieces: 2 })
  await order.signal(1, 'paid', 'cash')
  const result = await order.result(1)
  expectTypeOf(result).toEqualTypeOf<{ pieces: number; isOpen: boolean; paid: string }>()
  expect(result).toEqual({ pieces: 2, isOpen: true, paid: 'cash' })
})

it('the types of children and continuations follow from the definitions', async () => {
  await using workflows = await openWorkflows(new Libsql(':memory:'))
  const measure = workflows.define('measure', (_, text: string) => text.length)
  const parent = workflows.define('parent', async (flow, state: { total: number }) => {
    // @ts-expect-error The child takes a text.
    if (state.total < 0) await flow.call('wrong', measure, 1)
    // @ts-expect-error The input has another type.
    if (state.total < 0) return flow.continueWith('wrong')
    if (state.total === 0) return flow.continueWith({ total: await flow.call('one', measure, 'a') })

    const [outcome] = await flow.all('many', measure, ['bc'])
    return outcome?.state === 'completed' ? state.total + outcome.result : outcome?.error.message
  })
  await parent.start(1, { total: 0 })
  expectTypeOf(parent.result).returns.resolves.toEqualTypeOf<number | string | undefined>()
  expect(await parent.result(1)).toBe(3)
})

it('startAll and perKey know the input, and a fake needs no startAll', async () => {
  await using workflows = await openWorkflows(new Libsql(':memory:'))
  const sync = workflows.define('sync', (_, job: { account: string }) => job.account, {
    perKey: { key: (job) => job.account, limit: 1 },
  })
  await sync.startAll(['a', 'b'].map((account) => [account, { account }]))
  // @ts-expect-error The input has another type.
  expectTypeOf(() => sync.startAll([[1, 'wrong']])).toBeFunction()
  await workflows.handle<{ account: string }>('sync').startAll([['c', { account: 'c' }]])
  expect(await sync.result('c')).toBe('c')

  expectTypeOf(workflows).toExtend<Workflows<Libsql.Database>>()
})
