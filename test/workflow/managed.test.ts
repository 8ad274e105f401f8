import { expect, it, onTestFinished } from 'vitest'
import { openManaged } from '../../src/workflow/internal.ts'
import { codeOf, latch, memoryDatabase, open } from './setup.ts'

async function paused(db) {
  const opened = await openManaged('the test', db, { pollMs: 5 })
  onTestFinished(() => opened.workflows.close())
  return opened
}

it('paused workflows store a run, but execute it and start ticks only after resume', async () => {
  const db = memoryDatabase()
  const { workflows, resume } = await paused(db)
  const ticked = latch()
  const double = workflows.define('double', (_flow, value) => 2 * value)
  workflows.schedule('report', '* * * * * *', () => ticked.resolve())

  await double.start(1, 21)
  expect(await codeOf(double.result(1, { timeoutMs: 50 }))).toBe('WORKFLOW_TIMEOUT')
  expect(db.prepare('select name, owner from fenbu_workflow').all()).toEqual([
    { name: 'double', owner: null },
  ])

  resume()
  expect(await double.result(1)).toBe(42)
  await ticked
})

it('drained workflows execute nothing, and deliver the result of another process', async () => {
  const db = memoryDatabase()
  const { workflows, resume, drain } = await paused(db)
  const who = workflows.define('who', () => 'the drained process')
  resume()
  await drain()
  await who.start(1)

  const other = await open(db)
  other.define('who', () => 'the other process')
  await other.advance(0)
  expect(await who.result(1)).toBe('the other process')
})
