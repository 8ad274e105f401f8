import { expect, it } from 'vitest'
import { withShortErrors } from '../../src/workflow/core/error-limit.ts'
import { Declined, open } from './setup.ts'

/** Sixteen errors with this data fit into a journal. */
const LARGE = 'x'.repeat(16_000)
const refuse = (data) => Promise.reject(Declined('no', data))

/** Runs a parent whose children fail with their input as the data. Its last step needs most of its space. */
async function runParent(work) {
  const workflows = await open()
  const child = workflows.define('child', (_, data) => refuse(data))
  const parent = workflows.define('parent', async (flow) => {
    await work(flow, child)
    await flow.step('report', () => 'x'.repeat(200_000))
  })
  await parent.start(1)
  await workflows.advance(0)

  const { state, operations } = await parent.status(1)
  expect(state).toBe('completed')
  return { child, operations }
}

it('a function sees the first 1,000 characters of a long message, and its end', async () => {
  const workflows = await open()
  const message = `${'a'.repeat(990)}DUPLICATE!${'b'.repeat(2_000)}reason`
  const job = workflows.define('job', (flow) =>
    flow
      .step('insert', () => Promise.reject(new Error(message)), { retry: { attempts: 1 } })
      .catch((error) => error.message),
  )
  await job.start(1)
  await workflows.advance(0)
  expect((await job.status(1)).result).toBe(`${message.slice(0, 1_000)}…${message.slice(-400)}`)
})

it('errors that fit stay whole, and those of later operations are shortened', async () => {
  const { operations } = await runParent(async (flow, child) => {
    await flow.all('first', child, Array(16).fill(LARGE))
    await flow.call('second', child, LARGE).catch(() => {})
    await flow.step('third', () => refuse(LARGE)).catch(() => {})
  })
  expect(operations[0].result.filter(({ error }) => error.data === LARGE)).toHaveLength(16)
  for (const { error } of operations.slice(1, 3))
    expect(error).toEqual({ name: 'FenbuError', code: 'SHOP_DECLINED', message: 'no…' })
})

it('flow.all keeps the first error and the small ones whole, and each child keeps its own', async () => {
  const { child, operations } = await runParent((flow, child) =>
    flow.all('work', child, [...Array(17).fill(LARGE), 'small']),
  )
  const [{ result, children }] = operations
  expect(result.map(({ error }) => error.data?.length)).toEqual([LARGE.length, ...Array(16), 5])
  expect((await child.status(children.ids[1])).error.data).toBe(LARGE)
})

it.each([240_000, 260_000])('10,000 errors fit into %i bytes, without half of a character', (room) => {
  const error = { name: 'Error', message: '🙁'.repeat(500), cause: 'down' }
  const short = withShortErrors(Array(10_000).fill(error), room)
  expect(Buffer.byteLength(short.map(({ message }) => message).join(''))).toBeLessThan(0.6 * room)
  expect(short.at(-1).message).toMatch(/^🙁+…$/u)
})
