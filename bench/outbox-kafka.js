// The rate at which the relay drains a backlog from PostgreSQL to Kafka, against a relay by hand that sends batches.
import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { kafkaBatchProducer, kafkaTopic } from 'fenbu/transaction'
import pg from 'pg'
import { createTopic, startRealKafka } from '../test/interop/real-kafka.js'
import { peers } from './harness/peers.js'
import { freePort } from './harness/ports.js'
import { BATCH, compare, tableOf } from './outbox/relays.js'
import { startPostgres } from './transaction/postgres.js'

const FULL = { events: 20_000, rounds: 3 }
const QUICK = { events: 1_000, rounds: 1 }
const TOPIC = 'placed'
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

    const send = (rows) => producer.send({ topic: TOPIC, messages: rows.map(messageOf) })
    const stored = async () =>
      (await admin.fetchTopicOffsets(TOPIC)).reduce((sum, { high }) => sum + Number(high), 0)
    const cases = []
    for (const name of only) {
      const { title, key, batch } = SHAPES[name]
      log(title)
      const topic = kafkaTopic(producer, TOPIC, { ordered: key !== undefined, batch })
      cases.push(await compare({ pool, topic, send, stored, ...sizes, ...SHAPES[name] }))
    }
    return { bench: 'outbox-kafka', sizes, versions, cases }
  } finally {
    for (const stop of stops.toReversed()) await stop()
  }
}

function messageOf({ seq, id, key, value }) {
  return { key, value, headers: { id, 'fenbu-gid': seq } }
}

export function report({ sizes, versions, cases }) {
  return `${tableOf(cases)}

One relay drains ${sizes.events.toLocaleString('en')} small events from a local PostgreSQL to three partitions of one Kafka 4 broker, through kafkajs ${versions.kafkajs}. The relay by
hand locks ${BATCH} rows of a table of its own, sends them as one batch with the same two headers, and deletes them in the same transaction. Unlike fenbu, it keeps
the order of a key only while it is the only relay, and one refused event stops it. fenbu is slower because its lease is a committed update of each row,
and because the lease, the send and the delete run one after another. With keys, it also looks up the oldest event of each key.
The lease is its slowest statement, because the update adds an entry to every index.
Each figure is the median of ${sizes.rounds} alternating rounds.`
}
