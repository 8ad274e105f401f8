// A worker process that drains a backlog of short runs, and kills itself in the middle of its batches.
import { openWorkflows } from '../../../src/workflow/index.ts'
import { ClaimsAhead } from '../../../src/workflow/worker/claims-ahead.ts'
import { openDatabase } from './databases.ts'

export interface Task {
  /** The kill also waits until more runs are claimed ahead than there are slots. With 0, the process keeps running. */
  readonly jobsBeforeKill: number
}

const SLOTS = 16

const [url, poolSize] = process.argv.slice(2)
process.on('disconnect', () => process.exit(1))
process.once('message', async ({ jobsBeforeKill }: Task) => {
  // On a busy machine few runs are short, and the worker would claim too few ahead.
  let ahead: ClaimsAhead | undefined
  ClaimsAhead.prototype.allowanceOf = function () {
    ahead = this
    return 64
  }

  const { client, query } = await openDatabase(url, Number(poolSize))
  const workflows = await openWorkflows(client, { leaseMs: 1_500, pollMs: 50, concurrency: SLOTS })
  const retry = { attempts: 1 }
  let jobs = 0

  function work(id: string): string {
    const isDue = jobsBeforeKill > 0 && ++jobs >= jobsBeforeKill
    if (isDue && ahead && ahead.size > SLOTS) process.kill(process.pid, 'SIGKILL')
    return id
  }
  async function job(flow, kind) {
    if (kind === 'plain') return work(flow.id)
    const id = await flow.step('first', () => work(flow.id), { retry })
    if (kind === 'steps') return flow.step('second', () => id, { retry })
    await flow.transaction('record', (tx) => query(`insert into recorded values (${id})`, tx), {
      timeoutMs: 3_000,
    })
    return id
  }
  workflows.define('job', job)
})
