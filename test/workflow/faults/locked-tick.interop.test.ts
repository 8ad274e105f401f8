// The MySQL cases use sharedMariaDb, so the deep run repeats this file on MySQL.
import { describe, expect, it } from 'vitest'
import { openWorkflows } from '../../../src/workflow/index.ts'
import { sharedMariaDb, sharedPostgres } from '../../interop/shared-engines.ts'
import { openDatabase } from './databases.ts'

/** An expression whose tick is due within two seconds. No other follows during the test. */
function soon() {
  const at = new Date(Date.now() + 2_000)
  return `${at.getUTCSeconds()} ${at.getUTCMinutes()} ${at.getUTCHours()} * * *`
}

describe.each([
  ['PostgreSQL', sharedPostgres, 'show lock_timeout'],
  ['MySQL', sharedMariaDb, 'select @@innodb_lock_wait_timeout'],
])('%s', (_name, newDatabase, showTimeout) => {
  it('starts other schedules on a pool of one while a tick is locked, and that tick afterwards', async ({
    onTestFinished,
  }) => {
    const { url } = await newDatabase()
    const database = await openDatabase(url, 1)
    const holder = await openDatabase(url, 1)
    const timeout = await database.query(showTimeout)
    const workflows = await openWorkflows(database.client)
    onTestFinished(async () => {
      for (const each of [holder, workflows, database]) await each.close()
    })

    await holder.query('begin')
    await holder.query(`insert into fenbu_workflow (name, id, version, format, state, due_ms, stamp, takeovers, mutex, record)
      values ('report', 'uncommitted', 1, 1, 'ready', 0, '', 0, 'report', '')`)

    const ran = []
    const cron = soon()
    for (const name of ['report', 'backup', 'survey'])
      workflows.schedule(name, cron, () => void ran.push(name))
    await expect.poll(() => workflows.problems.join()).toContain('the schedule "report" waits')
    await expect.poll(() => ran.toSorted()).toEqual(['backup', 'survey'])

    await holder.query('rollback')
    await expect.poll(() => ran.slice(2)).toEqual(['report'])
    await expect.poll(() => workflows.problems).toEqual([])
    expect(await database.query(showTimeout)).toEqual(timeout)
  })
})
