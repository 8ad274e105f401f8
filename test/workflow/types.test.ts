import { defineWorkflow, type FlowOf, openWorkflows, type WorkflowOf, type Workflows } from 'fenbu/workflow'
import Libsql from 'libsql'
import { expect, expectTypeOf, it } from 'vitest'
import { z } from 'zod'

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

it('a contract types the starter, the function and its children, before and after each transformation', async () => {
  await using workflows = await openWorkflows(new Libsql(':memory:'))
  const length = z.string().transform((text) => text.length)
  const Measure = defineWorkflow('measure', { input: length, result: z.number() })
  const Order = defineWorkflow('order', {
    input: length,
    signals: { paid: length, left: z.boolean() },
    result: length,
  })
  const Plain = defineWorkflow('plain')

  const measure = workflows.define(Measure, (_, input) => input, {
    perKey: { key: (input) => input.toFixed(), limit: 1 },
  })
  async function run(flow: FlowOf<typeof Order, Libsql.Database>, input: number): Promise<string> {
    expectTypeOf(await flow.waitFor('left', { timeoutMs: 0 })).toEqualTypeOf<boolean | undefined>()
    const numbers: number[] = [
      input,
      await flow.waitFor('paid'),
      await flow.call('a', Measure, 'abc'),
      await flow.call('b', measure, 'abcd'),
    ]
    if (input >= 0) return numbers.join()

    // @ts-expect-error The contract has no such signal.
    await flow.waitFor('piad')
    // @ts-expect-error The child takes a text.
    await flow.call('wrong', Measure, 1)
    // @ts-expect-error The child takes a text.
    await flow.all('wrong', measure, [1])
    await flow.continueWith({ other: 'input' }, { version: 2 })
    // @ts-expect-error A continuation takes what the function gets, and not what a start takes.
    await flow.continueWith('a')
    return flow.continueWith(1)
  }
  workflows.define(Order, run)
  const order: WorkflowOf<typeof Order, Libsql.Database> = workflows.handle(Order)
  await order.start(1, 'a', { priority: 1, delayMs: 0 })
  await order.signal(1, 'paid', 'ab')
  expectTypeOf(order.result).returns.resolves.toEqualTypeOf<number>()
  for await (const { result } of order.watch(1)) expectTypeOf(result).toEqualTypeOf<number | undefined>()
  expect(await order.result(1)).toBe('1,2,3,4'.length)
  await workflows.handle(Plain).start(1)

  expectTypeOf(() => {
    // @ts-expect-error The input has another type.
    void order.start(1, 1)
    // @ts-expect-error The input is required.
    void order.start(1)
    // @ts-expect-error The input has another type.
    void order.startAll([[1, 1]])
    // @ts-expect-error The contract has no such signal.
    void order.signal(1, 'piad', 'a')
    // @ts-expect-error That is the value of another signal.
    void order.signal(1, 'paid', true)
    // @ts-expect-error The contract has no input.
    void workflows.handle(Plain).start(1, 'a')
    // @ts-expect-error The contract has no signals.
    void workflows.handle(Plain).signal(1, 'paid', 1)
    // @ts-expect-error The result has another type.
    workflows.define(Order, () => 1)
    // @ts-expect-error The version belongs to the contract.
    workflows.define(Order, run, { version: 2 })
    // @ts-expect-error A time is a Date.
    void order.start(1, 'a', { at: 5 })
    // @ts-expect-error There is no such state.
    void order.list({ state: 'done' })
  }).toBeFunction()
})
