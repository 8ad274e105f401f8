import { openWorkflows } from 'fenbu/workflow'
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
