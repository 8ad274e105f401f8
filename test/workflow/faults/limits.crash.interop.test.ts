// The MySQL case uses sharedMariaDb, so the deep run repeats this file on MySQL.
import { expect, it } from 'vitest'
import { openWorkflows } from '../../../src/workflow/index.ts'
import { effort, repeatsInDeepRun } from '../../effort.ts'
import { sharedMariaDb, sharedPostgres } from '../../interop/shared-engines.ts'
import { closing } from '../../sql/clients/databases.ts'
import { openDatabase } from './databases.ts'
import type { Limits } from './limited-main.ts'
import { workerProcesses } from './worker-process.ts'

const RUNS = Math.ceil(360 * effort)
const LIMITS: Limits = { limit: 3, perSecond: 30 }
const KILLS = 3

it.each(['mysql', ...repeatsInDeepRun('postgres')])(
  'on %s, both limits hold while three workers are killed',
  async (dialect) => {
    const { url } = await (dialect === 'postgres' ? sharedPostgres() : sharedMariaDb())
    const { client, query } = await closing(openDatabase(url))
    await query('create table active (id int primary key, account text)')
    const sync = (await closing(openWorkflows(client, { pollMs: 50 }))).handle('sync')
    const ids = [...Array(RUNS).keys()]
    await sync.startAll(ids.map((id) => [id, id % 4 === 0 ? `small ${id % 8}` : 'large']))

    const newWorker = await workerProcesses(url, 4, 'limited-main.ts')
    const startWorker = () => {
      const worker = newWorker()
      worker.begin(LIMITS)
      return worker
    }
    const workers = Array.from({ length: KILLS }, startWorker)
    const finished = async () => (await query(`select id from fenbu_workflow where state = 'done'`)).length
    for (const [index, { child }] of workers.entries()) {
      await expect.poll(finished, { interval: 50 }).toBeGreaterThan((RUNS * (index + 1)) / (KILLS + 2))
      child.kill('SIGKILL')
      startWorker()
    }

    const seen = await Promise.all(ids.map((id) => sync.result(id)))
    expect(Math.max(...seen)).toBeLessThanOrEqual(LIMITS.limit)
    expect(await query('select id from fenbu_workflow where mutex is not null')).toEqual([])

    // A run begins some time after its permit, so only the time for all of them is certain.
    const statuses = []
    for (const id of ids) statuses.push(await sync.status(id))
    const lastMs = Math.max(...statuses.map(({ operations }) => operations[0].startedAt))
    expect(lastMs - statuses[0].startedAt).toBeGreaterThan(((RUNS - 2) / LIMITS.perSecond) * 1_000)
  },
)
