// A worker process whose runs have both limits. Each run is in the table `active` from its first transaction to its last.
import { setTimeout as sleep } from 'node:timers/promises'
import { openWorkflows } from '../../../src/workflow/index.ts'
import { openDatabase } from './databases.ts'

export interface Limits {
  readonly limit: number
  readonly perSecond: number
}

const [url, poolSize] = process.argv.slice(2)
process.on('disconnect', () => process.exit(1))
process.once('message', async ({ limit, perSecond }: Limits) => {
  const { client, query } = await openDatabase(url, Number(poolSize))
  const workflows = await openWorkflows(client, { leaseMs: 1_000, pollMs: 50, concurrency: 6 })
  const options = { timeoutMs: 3_000, retry: { attempts: 100, delayMs: 10 } }

  async function sync(flow, account) {
    await flow.transaction(
      'enter',
      (tx) => query(`insert into active values (${flow.id}, '${account}')`, tx),
      options,
    )
    const seen = await flow.step(
      'count',
      async () => {
        // This stands for the work of a step, so that the runs of one key overlap.
        await sleep(20)
        return (await query(`select id from active where account = '${account}'`)).length
      },
      options,
    )
    if (flow.id % 3 === 0) await flow.sleep('pause', 30)
    await flow.transaction('leave', (tx) => query(`delete from active where id = ${flow.id}`, tx), options)
    return seen
  }
  workflows.define('sync', sync, { perKey: { key: (account) => account, limit }, perSecond })
})
