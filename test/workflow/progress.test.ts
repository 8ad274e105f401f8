import { once } from 'node:events'
import { expect, it } from 'vitest'
import { latch, memoryDatabase, open, runOnce } from './setup.ts'

it('a retry gets the progress of the failed attempt', async () => {
  const status = await runOnce((flow) =>
    flow.step('import', (call) => {
      if (call.lastProgress === 2) return 'done'
      call.progress((call.lastProgress ?? 0) + 1)
      throw new Error('down')
    }),
  )
  expect(status).toMatchObject({ result: 'done', operations: [{ failures: 2 }] })
  expect(status.operations[0]).not.toHaveProperty('progress')
})

it('an interruptible step stops at a shutdown, and the next process continues from its progress', async () => {
  const db = memoryDatabase()
  const begun = latch()
  const action = async ({ signal, progress, lastProgress }) => {
    if (lastProgress) return lastProgress
    begun.resolve()
    await once(signal, 'abort')
    progress(7)
    signal.throwIfAborted()
  }
  const run = (flow) => flow.step('import', action, { interruptible: true, retry: { attempts: 1 } })
  const first = await open(db)
  await first.define('import', run).start(1)
  await begun
  await first.close()
  expect(await (await open(db)).define('import', run).result(1)).toBe(7)
})

it.each([
  ['WORKFLOW_VALUE_INVALID', () => {}],
  ['WORKFLOW_TOO_LARGE', 'x'.repeat(300_000)],
])('progress that cannot be stored makes the run stuck with %s', async (code, value) => {
  const status = await runOnce((flow) => flow.step('import', (call) => call.progress(value)), {}, 0)
  expect(status.problem.code).toBe(code)
})
