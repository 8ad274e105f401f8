// The rate at which a relay drains a large backlog on PostgreSQL, against its rate for a small one.
import { openOutbox } from 'fenbu/transaction'
import pg from 'pg'
import { table } from './harness/page.js'
import { median, rounded } from './harness/statistics.js'
import { storeBacklog } from './outbox/backlog.js'
import { startPostgres } from './transaction/postgres.js'

const FULL = { small: 20_000, large: 200_000, rounds: 3 }
const QUICK = { small: 200, large: 2_000, rounds: 1 }
/** `key`: the SQL expression for the key of event `n`. */
const SHAPES = {
  none: { title: 'no key' },
  few: { title: '50 keys', key: 'n % 50' },
  each: { title: 'a key for each event', key: 'n' },
}

export const title = 'Outbox backlog'
export const help = `--only LIST    the kinds of keys, of ${Object.keys(SHAPES).join(', ')}`

export async function run({ log, quick, only = Object.keys(SHAPES) }) {
  const unknown = only.find((name) => !(name in SHAPES))
  if (unknown !== undefined)
    throw new Error(`no kind ${unknown}; there are ${Object.keys(SHAPES).join(', ')}`)

  const sizes = quick ? QUICK : FULL
  const postgres = await startPostgres()
  const pool = new pg.Pool({ connectionString: postgres.urlOf('postgres') })
  try {
    const cases = []
    for (const name of only) {
      const { title, key } = SHAPES[name]
      log(title)
      // This drain warms up the code.
      await drainRate(pool, key, sizes.small)
      const rates = { small: [], large: [] }
      for (let round = 0; round < sizes.rounds; round++)
        for (const size of ['small', 'large']) rates[size].push(await drainRate(pool, key, sizes[size]))

      const [small, large] = [median(rates.small), median(rates.large)]
      cases.push({ title, small: rounded(small), large: rounded(large), ratio: rounded(large / small) })
    }
    return { bench: 'outbox-backlog', sizes, cases }
  } finally {
    // A connection may still be closing when the server stops.
    await pool.on('error', () => {}).end()
    await postgres.stop()
  }
}

async function drainRate(pool, key, count) {
  let sent = 0
  const topic = { name: 'placed', ordered: key !== undefined, publish: async () => void sent++ }
  await storeBacklog(pool, topic, key, count)

  const outbox = await openOutbox(pool, { service: 'shop', topics: [topic] })
  const startedMs = performance.now()
  await outbox.flush()
  const ms = performance.now() - startedMs
  await outbox.close()
  if (sent !== count) throw new Error(`${count} events were stored, but ${sent} were published`)
  return (count * 1000) / ms
}

export function report({ sizes, cases }) {
  const waiting = (count) => `${count.toLocaleString('en')} waiting`
  const head = ['events per second', waiting(sizes.small), waiting(sizes.large), 'large ÷ small']
  const rows = cases.map(({ title, small, large, ratio }) => [title, small, large, ratio])
  return `${table(head, rows)}

One relay drains the whole backlog from a local PostgreSQL with default settings. Its topic confirms at once, so the figures show the
cost of the relay and the database alone. Each is the median of ${sizes.rounds} rounds, in which the two sizes alternate.
An event without a key has the same columns and index entries as one with a key, and its lease and its deletion pay for them.`
}
