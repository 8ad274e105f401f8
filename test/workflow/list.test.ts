import { expect, it } from 'vitest'
import { codeOf, Declined, latch, memoryDatabase, open, recordWarnings } from './setup.ts'

const idsOf = ({ runs }) => runs.map(({ id }) => id)

it('lists and counts the runs of one workflow by their states, without their values', async () => {
  recordWarnings()
  const workflows = await open()
  const begun = latch()
  const ended = latch()
  const functions = {
    completed: () => 'secret',
    failed: () => Promise.reject(Declined('no', 'secret')),
    waiting: (flow) => flow.waitFor('paid'),
    stuck: () => Symbol(),
    running: () => Promise.all([ended, begun.resolve()]),
  }
  const order = workflows.define('order', (flow) => functions[flow.id](flow))
  await order.startAll(['completed', 'failed', 'waiting', 'stuck'].map((id) => [id, 'secret']))
  await workflows.advance(0)
  await order.start('running')
  await begun
  await workflows.handle('order', { version: 2 }).start('queued')
  await workflows.handle('other').start('queued')

  for (const state of [...Object.keys(functions), 'queued'])
    expect(await order.list({ state })).toMatchObject({ runs: [{ id: state, state }], next: undefined })
  expect(await order.counts()).toEqual({ queued: 1, running: 1, waiting: 1, compensating: 0, stuck: 1 })
  expect(JSON.stringify(await order.list())).not.toContain('secret')
  ended.resolve()
})

it('pages neither repeat nor skip a run while others are added and removed', async () => {
  const db = memoryDatabase()
  const job = (await open(db)).handle('job')
  await job.startAll([...'bcdef'].map((id) => [id]))
  const first = await job.list({ limit: 2 })
  db.exec(`delete from fenbu_workflow where id = 'c'; update fenbu_workflow set record = '{' where id = 'e'`)
  await job.startAll([['a'], ['g']])

  const second = await job.list({ limit: 2, after: first.next })
  const third = await job.list({ limit: 2, after: second.next })
  expect([first, second, third].map(idsOf)).toEqual([
    ['b', 'c'],
    ['d', 'e'],
    ['f', 'g'],
  ])
  expect([second.runs[1].state, third.next]).toEqual(['unreadable', undefined])
})

it('refuses options beyond their limits', async () => {
  const job = (await open()).handle('job')
  for (const options of [
    { state: 'done' },
    { limit: 0 },
    { limit: 1_001 },
    { after: '' },
    { after: null },
    { after: 'a\0' },
  ])
    expect(await codeOf(job.list(options))).toBe('OPTION_INVALID')
  expect(await codeOf(job.list({ cursor: 'a' }))).toBe('OPTION_UNKNOWN')
})
