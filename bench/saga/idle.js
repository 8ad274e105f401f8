import { createRequire } from 'node:module'
import { setTimeout as sleep } from 'node:timers/promises'
import { rounded } from '../harness/statistics.js'

/** Time after `connect` that is not counted, in ms. */
const START_MS = 1_500

/** Statements or messages per second that a transaction manager without work sends to its database and its log. */
export async function idleRoundTrips(url, forMs) {
  const { connect } = await import('fenbu/transaction')
  // The log's connections use the copy of the driver that fenbu finds.
  const pg = createRequire(new URL('../../package.json', import.meta.url))('pg')
  const { query } = pg.Client.prototype
  let count = 0
  pg.Client.prototype.query = function (...values) {
    count++
    return query.apply(this, values)
  }
  const pool = new pg.Pool({ connectionString: url })
  const rates = {}
  try {
    for (const kind of ['bare', 'topics', 'steps']) {
      const topics = kind === 'bare' ? [] : [{ name: 'placed', async publish() {} }]
      const transactions = await connect({ log: url, databases: { pool }, topics })
      if (kind === 'steps') transactions.step('nothing', { async action() {}, async cancel() {} })
      await sleep(Math.min(START_MS, forMs))
      count = 0
      await sleep(forMs)
      rates[kind] = rounded((count * 1000) / forMs)
      await transactions.close()
    }
  } finally {
    pg.Client.prototype.query = query
    await pool.end()
  }
  return rates
}
