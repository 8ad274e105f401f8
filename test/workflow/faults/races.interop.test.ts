// The rules that the SQL itself enforces. The simulator has its own table, and a mutant does not reach other processes.
import { expect, it } from 'vitest'
import { openWorkflows } from '../../../src/workflow/index.ts'
import { closing } from '../../platform/orm/databases.ts'
import { codeOf, latch, recordLog } from '../setup.ts'
import { expectConsistent, openChecker } from './checker.ts'
import { postgresUrl } from './deployments.ts'
import { openWorker } from './workload.ts'

it('rolls back a transaction whose run is cancelled before the commit', async () => {
  const database = await openChecker(await postgresUrl())
  const workflows = await closing(openWorkflows(database.client, { leaseMs: 1_000 }))
  const inserted = latch()
  const cancelled = latch()
  const place = async (tx) => {
    await tx.query(`insert into effect (run, operation, amount) values ('order', 1, 1)`)
    inserted.resolve()
    await cancelled
  }
  const fulfil = workflows.define('fulfil', (flow) => flow.transaction('place', place))

  await fulfil.start('order')
  await inserted
  await fulfil.cancel('order')
  cancelled.resolve()
  await workflows.close()

  await expectConsistent(database, { order: 'cancelled' })
})

it('makes a run stuck at the tenth takeover without progress, and still cancels it', async () => {
  recordLog()
  const database = await openChecker(await postgresUrl())
  const caller = (await closing(openWorker(database, { concurrency: 0 }))).define()
  await caller.start('order', { id: 'order', ending: 'prepaid' })
  await database.query(`update fenbu_workflow set owner = 'a dead worker', takeovers = 9`)

  const fulfil = (await closing(openWorker(database))).define()
  await expect.poll(async () => (await fulfil.status('order')).state).toMatch(/stuck|completed/)
  expect(await fulfil.status('order')).toMatchObject({
    problem: { code: 'WORKFLOW_CRASH_LOOP' },
    operations: [],
  })

  await fulfil.cancel('order')
  expect(await codeOf(fulfil.result('order'))).toBe('WORKFLOW_CANCELLED')
})
