// The MySQL case uses sharedMariaDb, so the deep run repeats this file on MySQL.
import { expect, it } from 'vitest'
import { openWorkflows } from '../../../src/workflow/index.ts'
import { sharedMariaDb, sharedPostgres } from '../../interop/shared-engines.ts'
import { closing } from '../../sql/clients/databases.ts'
import type { Task } from './backlog-main.ts'
import { openDatabase } from './databases.ts'
import { workerProcesses } from './worker-process.ts'

const RUNS = 2_000
const kindOf = (id) => (id % 100 === 0 ? 'transaction' : id % 10 === 0 ? 'steps' : 'plain')

it.each(['postgres', 'mysql'])(
  'on %s, workers that are killed amid batches and claims ahead lose no run and no attempt',
  async (dialect) => {
    const { url } = await (dialect === 'postgres' ? sharedPostgres() : sharedMariaDb())
    const { client, query } = await closing(openDatabase(url))
    await query('create table recorded (id int)')
    const job = (await closing(openWorkflows(client, { concurrency: 0 }))).handle('job')
    const ids = [...Array(RUNS).keys()]
    await job.startAll(ids.map((id) => [id, kindOf(id)]))

    const newWorker = await workerProcesses(url, 4, 'backlog-main.ts')
    const startWorker = (jobsBeforeKill: Task['jobsBeforeKill']) => {
      const worker = newWorker()
      worker.begin({ jobsBeforeKill })
      return worker
    }
    await startWorker(300).exited
    const owned = await query('select id from fenbu_workflow where owner is not null')
    expect(owned.length, 'the runs of a worker with 16 slots').toBeGreaterThan(16)
    await Promise.all([startWorker(250).exited, startWorker(350).exited])
    startWorker(0)
    startWorker(0)

    expect(await Promise.all(ids.map((id) => job.result(id)))).toEqual(ids.map(String))
    const recorded = await query('select id from recorded order by id')
    expect(recorded.map(({ id }) => id)).toEqual(ids.filter((id) => kindOf(id) === 'transaction'))
    expect(await query(`select id from fenbu_workflow where record like '%"failures"%'`)).toEqual([])
  },
)
