import { setImmediate } from 'node:timers/promises'
import * as v from 'valibot'
import { expect, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import { defineError } from '../../src/rpc/index.ts'
import { testWorkflows } from '../../src/testing/index.ts'
import { defineWorkflow } from '../../src/workflow/index.ts'
import { codeOf, Declined, HOUR_MS, memoryDatabase, open, recordLog, recordWarnings } from './setup.ts'

const INVALID = 'WORKFLOW_VALUE_INVALID'
const length = z.string().transform((text) => text.length)

/** An asynchronous schema that doubles a number, quotes any other value, and records its calls. */
function doubling(calls = []) {
  const validate = async (value) => {
    calls.push(value)
    await setImmediate()
    return typeof value === 'number'
      ? { value: 2 * value }
      : { issues: [{ message: `got ${value}`, path: ['cents'] }] }
  }
  return { '~standard': { version: 1, vendor: 'test', validate } }
}

it('a wrong input, signal name or signal value is refused before anything is stored', async () => {
  const db = memoryDatabase()
  const Order = defineWorkflow('order', {
    input: v.object({ seat: v.string() }),
    signals: { paid: doubling() },
  })
  const order = (await open(db)).handle(Order)

  await expect(order.start(1, { seat: 5 })).rejects.toMatchObject({
    code: INVALID,
    outcome: 'not-executed',
    message: expect.stringContaining('.seat: '),
  })
  expect(
    await codeOf(
      order.startAll([
        [1, { seat: 'a' }],
        [2, {}],
      ]),
    ),
  ).toBe(INVALID)
  db.exec('begin')
  expect(await codeOf(order.start(1, null, { tx: db }))).toBe(INVALID)
  expect(
    await codeOf(
      order.startAll(
        [
          [1, { seat: 'a' }],
          [2, {}],
        ],
        { tx: db },
      ),
    ),
  ).toBe(INVALID)
  db.exec('commit')
  expect((await order.list()).runs).toEqual([])

  await order.start(1, { seat: 'a' })
  await expect(order.signal(1, 'piad', 1)).rejects.toThrow(
    'the contract has no signal "piad"; it declares "paid"',
  )
  for (const [name, value] of [
    ['paid', 'cash'],
    ['constructor', 1],
    ['__proto__', 1],
  ])
    expect(await codeOf(order.signal(1, name, value))).toBe(INVALID)
  expect((await order.status(1)).signals).toEqual([])
})

it('a contract without schemas takes no input and no signal', async () => {
  const job = (await open()).define(defineWorkflow('job', { version: 3 }), () => 'any')
  expect([await codeOf(job.start(1, 'input')), await codeOf(job.signal(1, 'go', 1))]).toEqual([
    INVALID,
    INVALID,
  ])
  await job.start(1)
  expect([await job.result(1), (await job.status(1)).version]).toEqual(['any', 3])
})

it('each value is transformed once, although the function is replayed after every operation', async () => {
  const calls = []
  const schema = doubling(calls)
  const workflows = await testWorkflows(memoryDatabase())
  onTestFinished(() => workflows.close())
  const Child = defineWorkflow('child', { input: schema })
  const child = workflows.define(Child, (_, input) => input)
  const Order = defineWorkflow('order', { input: schema, signals: { paid: schema }, result: schema })
  const order = workflows.define(Order, async (flow, input) => {
    if (input > 2) return input + 1
    const paid = await flow.waitFor('paid')
    const one = await flow.call('one', Child, 100)
    const [{ result }] = await flow.all('many', child, [1_000])
    await flow.step('last', () => {})
    return flow.continueWith(input + paid + one + result)
  })

  await order.startAll([[1, 1]])
  await order.signal(1, 'paid', 10)
  expect(await order.result(1)).toBe(4_446)
  expect(calls).toEqual([1, 10, 100, 1_000, 2_223])
  await order.start(1, 1)
  expect(await codeOf(order.start(1, 2))).toBe('WORKFLOW_ID_REUSED')
})

it('a continuation keeps its state, and with a version is a new input of that one', async () => {
  const workflows = await open()
  const input = z.object({
    cents: z.number().transform((yuan) => 100 * yuan),
    at: z.string().transform((text) => new Date(text)),
    round: z.number().default(0),
  })
  workflows.define(defineWorkflow('order', { input, version: 2 }), (_, state) => state)
  const order = workflows.define(defineWorkflow('order', { input }), (flow, state) => {
    if (state.round === 0) return flow.continueWith({ ...state, round: 1 })
    if (state.round === 1)
      return flow.continueWith({ cents: 2, at: state.at.toJSON(), round: 2 }, { version: 1 })
    return flow.continueWith({ cents: state.cents + 1, at: state.at.toJSON() }, { version: 2 })
  })
  await order.start(1, { cents: 1, at: '2030-01-01' })
  await workflows.advance(0)
  expect((await order.status(1)).result).toEqual({ cents: 20_100, at: new Date('2030-01-01'), round: 0 })
})

it('a repeat of the given value succeeds although the schema generates one, also after a continuation', async () => {
  const workflows = await open()
  const schema = z.object({
    a: z.number(),
    b: z.number(),
    ref: z.string().default(() => crypto.randomUUID()),
  })
  const Order = defineWorkflow('order', { input: schema, signals: { paid: schema, end: schema } })
  const order = workflows.define(Order, async (flow, state) => {
    if (state.a === 0) return flow.waitFor('end')
    await flow.waitFor('paid')
    return flow.continueWith({ ...state, a: 0 })
  })

  for (const given of [
    { a: 1, b: 2 },
    { b: 2, a: 1 },
  ]) {
    await order.start(1, given)
    await order.startAll([
      [1, given],
      [1, given],
    ])
    await order.signal(1, 'paid', given)
    await order.signal(1, 'paid', given)
    expect(await codeOf(order.start(1, { a: 1, b: 3 }))).toBe('WORKFLOW_ID_REUSED')
    expect(await codeOf(order.signal(1, 'paid', { a: 1, b: 3 }))).toBe('WORKFLOW_SIGNAL_REUSED')
    await workflows.advance(0)
    expect((await order.status(1)).continuations).toBe(1)
  }
})

it('a repeat succeeds after a deploy adds a default', async () => {
  const workflows = await open()
  const before = z.object({ b: z.number(), a: z.number() })
  for (const schema of [before, before.extend({ currency: z.string().default('CNY') })]) {
    const order = workflows.handle(defineWorkflow('order', { input: schema, signals: { paid: schema } }))
    await order.start(1, { a: 1, b: 2 })
    await order.signal(1, 'paid', { a: 1, b: 2 })
    expect(await codeOf(order.start(1, { a: 2, b: 2 }))).toBe('WORKFLOW_ID_REUSED')
  }
})

it('a repeat is compared with the value as it was given, also if that has an undefined member', async () => {
  const input = z.object({ amount: z.number(), ref: z.string().default(() => crypto.randomUUID()) })
  const order = (await open()).handle(defineWorkflow('order', { input }))
  const given = { amount: 1, coupon: undefined }
  const starting = order.start(1, given)
  given.amount = 2
  await starting

  await order.start(1, { amount: 1, coupon: undefined })
  expect(await codeOf(order.start(1, given))).toBe('WORKFLOW_ID_REUSED')
})

it('the output of an instance is not compared with a value that was given earlier', async () => {
  class Euro {
    amount = 5
  }
  const amount = z.union([z.number(), z.instanceof(Euro).transform((euro) => euro.amount)])
  const order = (await open()).handle(defineWorkflow('order', { input: amount.transform((n) => 100 * n) }))
  await order.start(1, 500)
  expect(await codeOf(order.start(1, new Euro()))).toBe('WORKFLOW_ID_REUSED')
})

it('two given values that are not plain data are compared by their outputs', async () => {
  class Secret {
    readonly #text: string
    constructor(text: string) {
      this.#text = text
    }
    read(): string {
      return this.#text
    }
  }
  const input = z.instanceof(Secret).transform((secret) => secret.read())
  const order = (await open()).handle(defineWorkflow('order', { input }))
  await order.start(1, new Secret('a'))
  await order.start(1, new Secret('a'))
  expect(await codeOf(order.start(1, new Secret('b')))).toBe('WORKFLOW_ID_REUSED')
})

it('a signal whose schema gives undefined is refused with a declaration that works', async () => {
  const Order = defineWorkflow('order', { signals: { empty: z.void(), go: z.literal(true) } })
  const order = (await open()).define(Order, (flow) => flow.waitFor('go'))
  await order.start(1)
  await expect(order.signal(1, 'empty', undefined)).rejects.toMatchObject({
    code: INVALID,
    message: expect.stringContaining('declare it with a value, such as z.literal(true)'),
  })
  await order.signal(1, 'go', true)
  expect(await order.result(1)).toBe(true)
})

it('a stricter contract does not affect what is stored', async () => {
  const db = memoryDatabase()
  const run = (child) => async (flow, input) => [
    input,
    await flow.call('child', child, 'old'),
    await flow.waitFor('old'),
    await flow.sleep('rest', HOUR_MS),
  ]
  const before = await open(db)
  const old = before.define('order', run(before.define('child', (_, input) => input)))
  await old.start(1, 'old')
  await old.signal(1, 'old', 'old')
  await before.advance(0)
  await before.close()

  const after = await open(db)
  const order = after.define(
    defineWorkflow('order', { input: z.number() }),
    run(defineWorkflow('child', { input: z.number() })),
  )
  await after.advance(2 * HOUR_MS)
  expect(await order.result(1)).toEqual(['old', 'old', 'old', undefined])
})

const Strict = defineWorkflow('strict', { input: doubling() })

it.each([
  ['a result', () => 'secret', INVALID, 'the result of the function does not match its schema: .cents: …'],
  [
    'the input of a child',
    (flow) => flow.all('work', Strict, [1, 'secret']),
    INVALID,
    'input 1 of flow.all("work") does not match',
  ],
  [
    'the input of another version',
    (flow) => flow.continueWith(1, { version: 2 }),
    INVALID,
    'the input of flow.continueWith does not match',
  ],
  [
    'a schema that throws',
    (flow) =>
      flow.call(
        'work',
        defineWorkflow('x', {
          input: { '~standard': { version: 1, validate: () => Promise.reject(new Error('no connection')) } },
        }),
      ),
    INVALID,
    'has thrown (Error: no connection)',
  ],
  [
    'an undeclared wait',
    (flow) => flow.waitFor('typo'),
    'WORKFLOW_FUNCTION_INVALID',
    'the contract has no signal "typo"',
  ],
  [
    'two calls at once',
    (flow) => Promise.all([flow.call('a', Strict, 1), flow.call('b', Strict, 1)]),
    'WORKFLOW_FUNCTION_INVALID',
    'was pending',
  ],
])('%s makes the run stuck, and no value reaches the log', async (_, run, code, message) => {
  const log = recordLog()
  const warnings = recordWarnings()
  const workflows = await open()
  workflows.define(defineWorkflow('order', { version: 2, input: length }), () => {})
  const order = workflows.define(defineWorkflow('order', { input: doubling(), result: doubling() }), run)
  await order.start(1, 1)
  await workflows.advance(100)
  expect(await order.status(1)).toMatchObject({
    state: 'stuck',
    problem: { code, message: expect.stringContaining(message) },
    operations: [],
  })
  expect((await workflows.handle(Strict).list()).runs).toEqual([])
  expect(workflows.problems).toHaveLength(1)
  expect(JSON.stringify([log, warnings.mock.calls, workflows.problems])).not.toContain('secret')
})

it('a wrong contract, or one in the wrong place, is refused at once', async () => {
  const workflows = await open()
  for (const call of [
    () => defineWorkflow(''),
    () => defineWorkflow('a', { input: {} }),
    () => defineWorkflow('a', { result: null }),
    () => defineWorkflow('a', { version: 0 }),
    ...[[], null, new Map(), z.object({}), { paid: true }, { '': length }].map(
      (signals) => () => defineWorkflow('a', { signals }),
    ),
    () => workflows.define(Strict, () => {}, { version: 2 }),
    () => workflows.handle(Strict, { version: 2 }),
    () => workflows.handle({ name: 'strict' }),
    () => workflows.schedule(Strict, '* * * * *', () => {}),
  ])
    expect(call).toThrow(expect.objectContaining({ code: 'OPTION_INVALID' }))
  expect(() => defineWorkflow('a', { output: length })).toThrow(
    expect.objectContaining({ code: 'OPTION_UNKNOWN' }),
  )
})

it('a definition recognises its error from a step, a child and a result, also after a replay', async () => {
  const Other = defineError('SHOP_OTHER')
  const workflows = await testWorkflows(memoryDatabase())
  onTestFinished(() => workflows.close())
  const decline = () => Promise.reject(Declined('no', { left: 3 }))
  const child = workflows.define('child', decline)
  const seen = new Set()
  const note = (error) => seen.add(JSON.stringify([Declined.is(error), Other.is(error), error.data]))
  const order = workflows.define('order', async (flow) => {
    await flow.step('pay', decline).catch(note)
    await flow.call('child', child).catch(note)
    await flow.transaction('book', decline)
  })
  await order.start(1)
  await order.result(1).catch(note)
  expect([...seen]).toEqual(['[true,false,{"left":3}]'])
  expect(Declined.is(defineError('SHOP_DECLINED')('another definition'))).toBe(false)
})
