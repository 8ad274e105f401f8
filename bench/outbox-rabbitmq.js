// The rate at which the relay drains events with keys to RabbitMQ, against a relay by hand on two routes.
import { connect } from 'fenbu/mq'
import pg from 'pg'
import { partitionName, slotOf } from '../dist/mq/topology/partitions.js'
import { peers } from './harness/peers.js'
import { RABBITMQ_VERSION, startRabbitMq } from './mq/brokers.js'
import { BATCH, compare, tableOf } from './outbox/relays.js'
import { startPostgres } from './transaction/postgres.js'

const FULL = { events: 10_000, rounds: 3 }
const QUICK = { events: 1_000, rounds: 1 }
const TOPIC = 'placed'
const SUBSCRIPTION = 'bench'
const PARTITIONS = 8
const PLAIN_QUEUE = 'plain'
/** The routes of the relay by hand. */
const ROUTES = [
  { title: '1,000 keys; by hand to one queue', exchange: '', routingKey: PLAIN_QUEUE },
  { title: '1,000 keys; by hand on the ordered route', exchange: 'amq.topic', routingKey: TOPIC },
]

export const title = 'Outbox to RabbitMQ'

export async function run({ log, quick }) {
  const sizes = quick ? QUICK : FULL
  await peers(['amqplib'], log)
  const amqp = await import('amqplib')
  const stops = []
  try {
    const postgres = await startPostgres()
    const pool = new pg.Pool({ connectionString: postgres.urlOf('postgres') })
    // A connection may still be closing when the server stops.
    stops.push(postgres.stop, () => pool.on('error', () => {}).end())

    const broker = await startRabbitMq()
    stops.push(() => broker.stop())
    const url = `amqp://127.0.0.1:${broker.port}`
    const mq = connect(url)
    stops.push(() => mq.close())
    const topic = mq.topic(TOPIC, { ordered: true })
    await (await topic.subscribe(SUBSCRIPTION, () => {}, { partitions: PARTITIONS })).close()

    const connection = await amqp.connect(url, { noDelay: true })
    stops.push(() => connection.close())
    const channel = await connection.createConfirmChannel()
    await channel.assertQueue(PLAIN_QUEUE, { arguments: { 'x-queue-type': 'quorum' } })

    // Purging gives each round empty queues.
    const partitions = Array.from({ length: PARTITIONS }, (_, at) =>
      partitionName(`${TOPIC}:${SUBSCRIPTION}`, at),
    )
    let purged = 0
    const stored = async () => {
      for (const queue of [PLAIN_QUEUE, ...partitions])
        purged += (await channel.purgeQueue(queue)).messageCount
      return purged
    }

    const cases = []
    for (const { title, ...route } of ROUTES) {
      log(title)
      const send = (rows) => publishAll(channel, route, rows)
      cases.push(await compare({ title, pool, topic, send, stored, key: 'n % 1000', ...sizes }))
    }
    return { bench: 'outbox-rabbitmq', sizes, cases }
  } finally {
    for (const stop of stops.toReversed()) await stop()
  }
}

function publishAll(channel, { exchange, routingKey }, rows) {
  for (const { seq, id, key, value } of rows) {
    const headers = { 'fenbu-gid': seq, 'fenbu-key': key, 'fenbu-slot': String(slotOf(key)) }
    channel.publish(exchange, routingKey, Buffer.from(value), {
      persistent: true,
      mandatory: true,
      messageId: id,
      headers,
    })
  }
  return channel.waitForConfirms()
}

export function report({ sizes, cases }) {
  return `${tableOf(cases)}

One relay drains ${sizes.events.toLocaleString('en')} small events from a local PostgreSQL to one node of RabbitMQ ${RABBITMQ_VERSION}. fenbu always takes the ordered route: a topic exchange,
a headers exchange with 64 bindings, and ${PARTITIONS} quorum queues. The relay by hand is that of the Kafka benchmark, with amqplib and ${BATCH} confirms in flight.
It publishes either directly to one quorum queue, or on the same route. Each figure is the median of ${sizes.rounds} alternating rounds.`
}
