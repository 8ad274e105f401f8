import { expect, it } from 'vitest'
import { openWorkflows } from '../../src/workflow/index.ts'
import { codeOf, memoryDatabase, open, recordWarnings, runOnce } from './setup.ts'

const cycle = {}
cycle.self = cycle
const LARGE = 'x'.repeat(256 * 1024)
const UNDECODABLE = JSON.parse('{ "metadata": { "__proto__": 1 } }')
const job = () => {}

it.each([
  ['WORKFLOW_ID_REUSED', 'the same id with another input', (order) => order.start('1', 'other')],
  ['WORKFLOW_VALUE_INVALID', 'an input with a function', (order) => order.start(2, { job })],
  ['WORKFLOW_VALUE_INVALID', 'a signal with a cycle', (order) => order.signal(1, 'paid', cycle)],
  ['WORKFLOW_VALUE_INVALID', 'an input with a key __proto__', (order) => order.start(2, UNDECODABLE)],
  [
    'WORKFLOW_VALUE_INVALID',
    'a signal with a key __proto__',
    (order) => order.signal(1, 'paid', UNDECODABLE),
  ],
  ['WORKFLOW_VALUE_INVALID', 'a signal without a value', (order) => order.signal(1, 'paid')],
  ['WORKFLOW_TOO_LARGE', 'a large input', (order) => order.start(2, LARGE)],
  ['WORKFLOW_TOO_LARGE', 'a large signal', (order) => order.signal(1, 'paid', LARGE)],
  ['WORKFLOW_NOT_FOUND', 'a signal for an unknown run', (order) => order.signal(2, 'paid', 1)],
  ['WORKFLOW_NOT_FOUND', 'the result of an unknown run', (order) => order.result(2)],
  ['WORKFLOW_NOT_FOUND', 'the cancellation of an unknown run', (order) => order.cancel(2)],
  ['WORKFLOW_TIMEOUT', 'a result that takes too long', (order) => order.result(1, { timeoutMs: 1 })],
  ['left', 'an aborted result', (order) => order.result(1, { signal: AbortSignal.abort('left') })],
  ['OPTION_UNKNOWN', 'a misspelled tx', (order) => order.start(2, 1, { transaction: {} })],
  ['OPTION_INVALID', 'a signal without a name', (order) => order.signal(1, '', 1)],
  ...['', undefined, 1.5, 2 ** 53, 'a\0', '\ud800', '键'.repeat(267)].map((id) => [
    'OPTION_INVALID',
    `the id ${JSON.stringify(id)?.slice(0, 20)}`,
    (order) => order.start(id, 1),
  ]),
  ['OPTION_INVALID', 'a version that is defined twice', (_, workflows) => workflows.define('order', job)],
  ...[
    '',
    '* * *',
    '61 * * * *',
    '0 0 30 2 *',
    '@reboot',
    '2099-01-01T00:00:00',
    '*/0 * * * *',
    undefined,
  ].map((cron) => [
    'OPTION_INVALID',
    `the cron expression "${cron}"`,
    (_, workflows) => workflows.schedule('a', cron, job),
  ]),
  ...[{ timeZone: 'Asia/Beijing' }, { overlap: 'queue' }, { catchUpMs: 2 ** 52 }].map((options) => [
    'OPTION_INVALID',
    JSON.stringify(options),
    (_, workflows) => workflows.schedule('a', '* * * * *', job, options),
  ]),
])('%s for %s leaves the table as it was', async (code, _, misuse) => {
  const db = memoryDatabase()
  const workflows = await open(db)
  const order = workflows.define('order', (flow) => flow.waitFor('paid'))
  await order.start(1n, 'input')
  await workflows.advance(0)
  const rows = () => db.prepare('select * from fenbu_workflow').all()
  const before = rows()

  expect(await codeOf(Promise.resolve().then(() => misuse(order, workflows)))).toBe(code)
  expect(rows()).toEqual(before)
  await order.signal(1, 'paid', 5)
  expect(await order.result(1)).toBe(5)
})

it.each([
  ['OPTION_INVALID', { concurrency: -1 }],
  ['OPTION_INVALID', { schema: 'shop' }],
  ['OPTION_UNKNOWN', { poll: 1 }],
  ['ENGINE_TABLE_MISSING', { createTables: false }],
])('openWorkflows fails with %s for %o', async (code, options) => {
  expect(await codeOf(openWorkflows(memoryDatabase(), options))).toBe(code)
})

it.each([
  ['a step', (flow) => flow.step('read', () => UNDECODABLE)],
  ['a transaction', (flow) => flow.transaction('read', () => UNDECODABLE)],
  ['the function', () => UNDECODABLE],
])('a result of %s with a key __proto__ makes the run stuck, and leaves it readable', async (_, run) => {
  expect(await runOnce(run)).toMatchObject({ state: 'stuck', problem: { code: 'WORKFLOW_VALUE_INVALID' } })
})

it('a damaged row and a row of a later format affect no other run', async () => {
  recordWarnings()
  const db = memoryDatabase()
  const starter = (await open(db, { concurrency: 0 })).define('order', job)
  for (const id of [1, 2, 3]) await starter.start(id)
  db.exec(
    `update fenbu_workflow set record = '{' where id = '1'; update fenbu_workflow set format = 5, queue = '5 1 order' where id = '2'`,
  )

  const order = (await open(db)).define('order', () => 'done')
  expect(await order.result(3)).toBe('done')
  for (const id of [1, 2]) expect(await codeOf(order.cancel(id))).toBe('WORKFLOW_RECORD_UNREADABLE')
  expect(db.prepare(`select owner from fenbu_workflow where id = '2'`).all()).toEqual([{ owner: null }])
})
