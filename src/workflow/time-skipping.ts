// The implementation of `testWorkflows` in `fenbu/testing`.
import { checkOptions, sleep, wholeNumberOption } from '../platform/base/index.ts'
import { nodeTimers } from '../platform/host/index.ts'
import { workflowsOf } from './open.ts'
import { DURATION_MS_MAX, type WorkflowsOptions } from './options.ts'
import { Runtime } from './runtime.ts'
import { request } from './store/database.ts'
import type { Workflows } from './workflows.ts'

/** `isTesting` adds the replay after every operation, and the second run of each step. */
export async function openSkippingTime<Client extends object>(
  client: Client,
  options: WorkflowsOptions,
  isTesting: boolean,
): Promise<Workflows<Client> & { advance(ms: number): Promise<void> }> {
  const where = 'testWorkflows'
  checkOptions(where, options, ['the options of openWorkflows'])

  // A test that skips a month still wants to look at its runs.
  const runtime = await Runtime.open(where, client, { retentionMs: DURATION_MS_MAX, ...options }, isTesting)
  runtime.worker.poller.takeOverWithoutGrace()
  if (isTesting) await skipStoredTicks(runtime)
  return Object.assign(workflowsOf<Client>(runtime), {
    advance: async (ms: number) =>
      advance(runtime, wholeNumberOption('advance', 'ms', ms, 0, 0, DURATION_MS_MAX)),
  })
}

/** An earlier test on the same database may have run ticks of the future, which would not start again. */
async function skipStoredTicks({ store: { database, clock } }: Runtime): Promise<void> {
  const text = `select max(id) as id from ${database.table} where record like '%"overlap"%"journal"%' and id like '____-__-__T%Z'`
  const [latest] = await request('testWorkflows', (signal) =>
    database.query<{ id: string | null }>(text, [], signal),
  )
  if (!latest?.id) return

  clock.pauseAt(Math.max(clock.nowMs(), Date.parse(latest.id) + 1))
  clock.resume()
}

async function advance(runtime: Runtime, ms: number): Promise<void> {
  const { store, monitor } = runtime

  // The clock stands still between the due times, so the speed of the machine does not decide what becomes due.
  const startMs = Math.max(store.clock.nowMs(), store.clock.latestMs)
  try {
    for (let nowMs = startMs; nowMs <= startMs + ms; nowMs = await runWhatIsDue(runtime, startMs + ms))
      store.clock.pauseAt(nowMs)
    store.clock.pauseAt(startMs + ms)

    // A worker's periodic checks have no due time of their own, or they would run for each few seconds of a skipped year.
    await runWhatIsDue(runtime, startMs + ms)
  } finally {
    store.clock.resume()
  }

  await request('advance', async (signal) => {
    while (await store.removeExpired(signal));
    await monitor.check(signal)
  })
}

/** Resolves when nothing is due or running, with the next due time. One after `endMs` may be left out. */
async function runWhatIsDue({ store, worker, scheduler }: Runtime, endMs: number): Promise<number> {
  for (;;) {
    await worker.idle()
    const { executions } = worker
    const workMs = await request('advance', (signal) => worker.poller.nextWorkMs(endMs, signal))

    // The worker's own poll may have claimed a run meanwhile.
    if (!worker.isIdle || worker.executions !== executions) continue
    const nextMs = Math.min(workMs, scheduler.nextTickMs)
    if (nextMs > store.clock.nowMs()) return nextMs

    await request('advance', async (signal) => {
      await scheduler.startDue(signal)
      await worker.poller.prepare(signal)
      await worker.poller.poll(signal)
    })
    if (worker.executions === executions) await sleep(nodeTimers, 1)
  }
}
