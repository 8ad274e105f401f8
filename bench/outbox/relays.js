// The two sides of a benchmark that drains a backlog to a broker.
import { openOutbox } from 'fenbu/transaction'
import { ratioCell, table } from '../harness/page.js'
import { compareRates, median, rounded } from '../harness/statistics.js'
import { storeBacklog } from './backlog.js'

/** The default batch size of `openOutbox`. */
export const BATCH = 500

/**
 * fenbu publishes to `topic`, and the relay by hand passes its rows to `send`. `stored` counts the broker's
 * messages, and `key` is the SQL expression for the key of event `n`.
 */
export async function compare(setup) {
  const rates = { fenbu: [], byHand: [] }
  for (let round = 0; round <= setup.rounds; round++) {
    rates.fenbu.push(await drainRate(setup, await fenbuRelay(setup)))
    rates.byHand.push(await drainRate(setup, await relayByHand(setup)))
  }

  // The first round warms up the code.
  const fenbu = median(rates.fenbu.slice(1))
  const byHand = median(rates.byHand.slice(1))
  return {
    title: setup.title,
    fenbu: rounded(fenbu),
    byHand: rounded(byHand),
    ...compareRates(rates.fenbu.slice(1), rates.byHand.slice(1)),
  }
}

async function drainRate({ stored, events }, drain) {
  const before = await stored()
  const startedMs = performance.now()
  await drain()
  const ms = performance.now() - startedMs

  const sent = (await stored()) - before
  if (sent !== events) throw new Error(`${events} events were stored, but the broker has ${sent}`)
  return (events * 1000) / ms
}

/** Stores the backlog, and returns the function that drains it. */
async function fenbuRelay({ pool, events, key, topic }) {
  await storeBacklog(pool, topic, key, events)

  return async () => {
    const outbox = await openOutbox(pool, { service: 'shop', topics: [topic] })
    await outbox.flush()
    await outbox.close()
  }
}

async function relayByHand({ pool, send, events, key = 'null' }) {
  await pool.query(`drop table if exists outbox;
    create table outbox (seq bigserial primary key, id uuid default gen_random_uuid(), key text, value text);
    insert into outbox (key, value) select ${key}, json_build_object('order', n) from generate_series(1, ${events}) as n`)

  return async () => {
    const tx = await pool.connect()
    try {
      for (let count = BATCH; count === BATCH; ) {
        await tx.query('begin')
        const { rows } = await tx.query(
          `select * from outbox order by seq limit ${BATCH} for update skip locked`,
        )
        await send(rows)
        await tx.query('delete from outbox where seq = any ($1)', [rows.map(({ seq }) => seq)])
        await tx.query('commit')
        count = rows.length
      }
    } finally {
      tx.release()
    }
  }
}

export function tableOf(cases) {
  const head = ['events per second', 'fenbu', 'a relay by hand', 'fenbu ÷ a relay by hand']
  const rows = cases.map(({ title, fenbu, byHand, ...comparison }) => [
    title,
    fenbu,
    byHand,
    ratioCell(comparison),
  ])
  return table(head, rows)
}
