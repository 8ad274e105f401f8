import { openWorkflows } from 'fenbu/workflow'
import pg from 'pg'
import { Child } from '../../harness/child.js'
import { SLOTS } from '../work.js'

/** It ends with this process. */
const PROXY = new URL('../../distance/proxy.js', import.meta.url)
/** Enough runs that two signals to one of them never wait for each other. */
const SIGNALLED_RUNS = 5_000

/** No worker executes the runs, so the calls have the pool to themselves. */
export async function dial({ url, options: { kind, roundTripMs } }) {
  const distant = new URL(url)
  distant.port = await new Child(PROXY, [distant.port, String(roundTripMs)]).answer()
  const pool = new pg.Pool({ connectionString: distant.href, max: SLOTS })
  const order = (await openWorkflows(pool, { concurrency: 0 })).define('order', async () => {})
  if (kind === 'start') return (id) => order.start(id).then(() => id)

  await order.startAll(Array.from({ length: SIGNALLED_RUNS }, (_, id) => [id]))
  return (id) => order.signal(id % SIGNALLED_RUNS, 'paid', true).then(() => id)
}
