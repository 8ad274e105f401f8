// The rate at which the relay drains a backlog from PostgreSQL to Kafka, against a relay by hand that sends batches.
import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { kafkaBatchProducer, kafkaTopic, openOutbox } from 'fenbu/transaction'
import pg from 'pg'
import { createTopic, startRealKafka } from '../test/interop/real-kafka.js'
import { ratioCell, table } from './harness/page.js'
import { peers } from './harness/peers.js'
import { freePort } from './harness/ports.js'
import { compareRates, median, rounded } from './harness/statistics.js'
import { backlogSql } from './outbox/backlog.js'
import { startPostgres } from './transaction/postgres.js'

const FULL = { events: 20_000, rounds: 3 }
const QUICK = { events: 1_000, rounds: 1 }
const TOPIC = 'placed'
/** The batch size of `openOutbox`. */
const BATCH = 500
/** `key`: the SQL expression for the key of event `n`. */
const SHAPES = {
  none: { title: 'no key', batch: true },
  keys: { title: '1,000 keys', batch: true, key: 'n % 1000' },
  single: { title: 'no key, without `batch`, 5,000 events', batch: false, events: 5_000 },
}

export const title = 'Outbox to Kafka'
export const help = `--only LIST    the cases, of ${Object.keys(SHAPES).join(', ')}`

export async function run({ log, quick, only = Object.keys(SHAPES) }) {
  const unknown = only.find((name) => !(name in SHAPES))
  if (unknown !== undefined)
    throw new Error(`no case ${unknown}; there are ${Object.keys(SHAPES).join(', ')}`)

  const sizes = quick ? QUICK : FULL
  const versions = await peers(['kafkajs'], log)
  const { Kafka, logLevel } = (await import('kafkajs')).default
  const stops = []
  try {
    const postgres = await startPostgres()
    const pool = new pg.Pool({ connectionString: postgres.urlOf('postgres') })
    // A connection may still be closing when the server stops.
    stops.push(postgres.stop, () => pool.on('error', () => {}).end())

    const kafka = await startRealKafka({
      folder: await mkdtemp(join(tmpdir(), 'fenbu-bench-kafka-')),
      freePort,
    })
    const client = new Kafka({ brokers: kafka.brokers, logLevel: logLevel.NOTHING })
    const admin = client.admin()
    const producer = kafkaBatchProducer(client)
    stops.push(kafka.stop, admin.disconnect, producer.disconnect)
    await Promise.all([admin.connect(), producer.connect()])
    await createTopic(admin, TOPIC, { numPartitions: 3 })

    const cases = []
    for (const name of only) {
      log(SHAPES[name].title)
      cases.push(await compare({ pool, admin, producer, ...sizes, ...SHAPES[name] }))
    }
    return { bench: 'outbox-kafka', sizes, versions, cases }
  } finally {
    for (const stop of stops.toReversed()) await stop()
  }
}

async function compare(setup) {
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

async function drainRate({ admin, events }, drain) {
  const stored = async () =>
    (await admin.fetchTopicOffsets(TOPIC)).reduce((sum, { high }) => sum + Number(high), 0)
  const before = await stored()
  const startedMs = performance.now()
  await drain()
  const ms = performance.now() - startedMs

  const sent = (await stored()) - before
  if (sent !== events) throw new Error(`${events} events were stored, but Kafka has ${sent}`)
  return (events * 1000) / ms
}

/** Stores the backlog, and returns the function that drains it. */
async function fenbuRelay({ pool, producer, events, key, batch }) {
  const topics = [kafkaTopic(producer, TOPIC, { ordered: key !== undefined, batch })]
  await pool.query('drop table if exists fenbu_outbox, fenbu_event')
  await (await openOutbox(pool, { topics })).close()
  await pool.query(backlogSql(key, events))

  return async () => {
    const outbox = await openOutbox(pool, { topics })
    await outbox.flush()
    await outbox.close()
  }
}

async function relayByHand({ pool, producer, events, key = 'null' }) {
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
        const messages = rows.map(({ seq, id, key, value }) => ({
          key,
          value,
          headers: { id, 'fenbu-gid': seq },
        }))
        await producer.send({ topic: TOPIC, messages })
        await tx.query('delete from outbox where seq = any ($1)', [rows.map(({ seq }) => seq)])
        await tx.query('commit')
        count = rows.length
      }
    } finally {
      tx.release()
    }
  }
}

export function report({ sizes, versions, cases }) {
  const head = ['events per second', 'fenbu', 'a relay by hand', 'fenbu ÷ a relay by hand']
  const rows = cases.map(({ title, fenbu, byHand, ...comparison }) => [
    title,
    fenbu,
    byHand,
    ratioCell(comparison),
  ])
  return `${table(head, rows)}

One relay drains ${sizes.events.toLocaleString('en')} small events from a local PostgreSQL to three partitions of one Kafka 4 broker, through kafkajs ${versions.kafkajs}. The relay by
hand locks ${BATCH} rows of a table of its own, sends them as one batch with the same two headers, and deletes them in the same transaction. Unlike fenbu, it keeps
the order of a key only while it is the only relay, and one refused event stops it. fenbu is slower because its lease is a committed update of each row,
and because the lease, the send and the delete run one after another. Each figure is the median of ${sizes.rounds} alternating rounds.`
}
