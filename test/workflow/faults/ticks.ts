import { expect } from 'vitest'
import { closing } from '../../sql/clients/databases.ts'
import { openChecker, violationsIn } from './checker.ts'
import { openDatabase } from './databases.ts'
import { workerProcesses } from './worker-process.ts'
import { openWorker, POLL_MS } from './workload.ts'

const KILLS = [
  { write: 'insert', phase: 'before' },
  { write: 'insert', phase: 'after' },
  { write: 'guarded action', phase: 'during' },
  { write: 'guarded action', phase: 'after' },
]

/** Several processes have a schedule that ticks every second. Some are killed as they start or execute a tick. */
export async function expectOneRunPerTick(url: string, overlap: 'skip' | 'allow'): Promise<void> {
  const checker = await openChecker(url)
  const open = async (options?) => closing(openWorker(await closing(openDatabase(url)), options))
  const startProcess = await workerProcesses(url)

  // This process competes for each tick throughout, but leaves the execution to those that will be killed.
  const starter = await open({ concurrency: 0 })
  starter.schedule(overlap)
  await Promise.all(
    KILLS.map(async (point) => {
      const worker = startProcess()
      worker.begin({ fault: 'killed', point, overlap })
      expect(await worker.next(`the kill ${point.phase} ${point.write}`)).toMatchObject(point)
      expect(await worker.exited).toEqual([null, 'SIGKILL'])
    }),
  )

  // Like restarted processes, the successors catch up on a tick that has a run already.
  const restart = new Date().toISOString()
  const successors = [await open(), await open()]
  for (const successor of successors) successor.schedule(overlap)
  const later = `select id from fenbu_workflow where outcome = 'completed' and id > '${restart}'`
  await expect.poll(async () => (await checker.query(later)).length, { interval: POLL_MS }).toBeGreaterThan(1)

  // A worker without the schedule finishes the last runs.
  await Promise.all([starter, ...successors].map((worker) => worker.close()))
  const last = await open()
  last.workflows.define('tick', last.job)
  const unfinished = `select id from fenbu_workflow where state <> 'done'`
  await expect.poll(() => checker.query(unfinished), { interval: POLL_MS }).toEqual([])

  // The effects name the time of their tick, so a second run of one would repeat them.
  expect(await violationsIn(checker)).toEqual([])
  for (const { id, outcome } of await checker.query('select id, outcome from fenbu_workflow'))
    expect(`${id} ${outcome}`).toMatch(
      overlap === 'skip' ? /\.000Z (?:completed|skipped)$/ : /\.000Z completed$/,
    )

  const interleaved = `select b.run from effect a, effect b, effect c
    where a.run = c.run and a.run <> b.run and a.seq < b.seq and b.seq < c.seq`
  if (overlap === 'skip') expect(await checker.query(interleaved)).toEqual([])
}
