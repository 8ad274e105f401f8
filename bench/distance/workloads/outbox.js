import { randomUUID } from 'node:crypto'
import { EventEmitter, once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from 'fenbu/mq'
import { openOutbox } from 'fenbu/transaction'
import pg from 'pg'
import { closedLoopRate } from '../../harness/closed-loop.js'
import { peers } from '../../harness/peers.js'
import { median } from '../../harness/statistics.js'
import { startFenbu } from '../../mq/brokers.js'

const BATCH_SIZE = 500
const CONSUMERS = 32
/** Longest pause before a commit, in ms. A random pause keeps the commits out of step with the polls. */
const PAUSE_MS_MAX = 50

export const unit = 'outbox events per second'
export const other = 'a relay by hand'
export const note =
  'Both sides use `pg` and a fenbu broker, which is equally far away. The relay by hand uses amqplib, is woken after each commit, and must be the only one.\n' +
  'A drain has 100 events of one key in the row "one at a time", and otherwise 1,000 events of 32 keys. The rows "commit to consumer" give the\n' +
  "inverse of the median delay. With 32 writers, fenbu's relay pauses between its batches, so that several events share one."

export const workloads = [
  { name: 'outbox-drain', title: 'drain', open: sides(drain, false) },
  { name: 'outbox-drain-keyed', title: 'drain with keys', open: sides(drain, true) },
  { name: 'outbox-latency', title: 'commit to consumer', open: sides(latency, false) },
  { name: 'outbox-latency-keyed', title: 'commit to consumer with a key', open: sides(latency, true) },
]

function sides(measure, ordered) {
  return async (environment) => {
    const broker = await startFenbu()
    environment.defer(() => broker.stop())
    const brokerUrl = await environment.distant(`amqp://127.0.0.1:${broker.port}`)
    const directUrl = await environment.database()
    const url = await environment.distant(directUrl)
    const openPool = (connectionString) => {
      const pool = new pg.Pool({ connectionString })
      environment.defer(() => pool.end())
      return pool
    }

    const direct = openPool(directUrl)
    const side = async (open) => {
      const arrivals = new EventEmitter().setMaxListeners(0)
      const setup = {
        environment,
        pool: openPool(url),
        brokerUrl,
        ordered,
        arrivals,
        consumes: measure === latency,
      }
      return measure({ ...setup, ...(await open(setup)), direct })
    }
    return { fenbu: await side(withFenbu), other: await side(byHand) }
  }
}

async function withFenbu({ environment, pool, brokerUrl, ordered, arrivals, consumes }) {
  const mq = connect(brokerUrl)
  environment.defer(() => mq.close())
  const topic = mq.topic('placed', { ordered })
  const consumer = await topic.subscribe('bench', ({ id }) => void arrivals.emit(id), {
    concurrency: CONSUMERS,
  })
  if (!consumes) await consumer.close()

  const outbox = await openOutbox(pool, { topics: [topic] })
  environment.defer(() => outbox.close())
  return {
    table: 'fenbu_event',
    store: (tx, event, key) => outbox.publish(tx, topic, event, ordered ? { key } : {}),
    flush: () => outbox.flush(),
    committed() {},
  }
}

async function byHand({ environment, pool, brokerUrl, ordered, arrivals, consumes }) {
  await peers(['amqplib'], console.error)
  const amqp = await import('amqplib')
  const openChannel = async () => {
    const connection = await amqp.connect(brokerUrl, { noDelay: true })
    environment.defer(() => connection.close())
    return connection.createConfirmChannel()
  }
  const outgoing = await openChannel()
  const incoming = await openChannel()
  await incoming.assertQueue('events')
  await incoming.prefetch(CONSUMERS)
  if (consumes)
    await incoming.consume('events', (message) => {
      arrivals.emit(JSON.parse(message.content).id)
      incoming.ack(message)
    })
  await pool.query('create table outbox (id bigserial primary key, event text, key text)')

  const send = (event) =>
    new Promise((resolve, reject) =>
      outgoing.sendToQueue('events', Buffer.from(event), { persistent: true }, (error) =>
        error ? reject(error) : resolve(),
      ),
    )
  const relayBatch = async (tx) => {
    const oldest = `select id from outbox order by id limit ${BATCH_SIZE} for update skip locked`
    const { rows } = await tx.query(`delete from outbox where id = any (array(${oldest})) returning *`)
    // As in fenbu, an event waits for the confirm of the previous one of its key.
    const lastSends = new Map()
    for (const { id, key, event } of rows.sort((a, b) => a.id - b.id)) {
      const group = ordered ? key : id
      lastSends.set(group, lastSends.get(group)?.then(() => send(event)) ?? send(event))
    }
    await Promise.all(lastSends.values())
    return rows.length === BATCH_SIZE
  }
  const flush = serial(() => transaction(pool, relayBatch))
  environment.defer(flush)

  const insert = `insert into outbox (event, key) select $1, $2 ${ordered ? 'from pg_advisory_xact_lock(hashtext($2))' : ''}`
  return {
    table: 'outbox',
    store: (tx, event, key) => tx.query(insert, [event, key]),
    flush,
    committed: flush,
  }
}

function drain({ direct, table, store, flush }) {
  return async (keys) => {
    const count = keys === 1 ? 100 : 1_000
    await transaction(direct, async (tx) => {
      for (let id = 0; id < count; id++) await store(tx, { id }, String(id % keys))
    })

    const startedMs = performance.now()
    do await flush()
    while ((await direct.query(`select from ${table} limit 1`)).rowCount > 0)
    return (count * 1000) / (performance.now() - startedMs)
  }
}

function latency({ pool, arrivals, store, committed }) {
  return async (inFlight, forMs) => {
    const delaysMs = []
    const publish = async (worker) => {
      await sleep(Math.random() * PAUSE_MS_MAX)
      const id = randomUUID()
      const arrived = once(arrivals, id).then(() => performance.now())
      await transaction(pool, (tx) => store(tx, { id }, String(worker)))
      const committedMs = performance.now()
      void committed()
      delaysMs.push((await arrived) - committedMs)
    }
    await closedLoopRate(publish, inFlight, forMs)
    return 1000 / median(delaysMs)
  }
}

async function transaction(pool, work) {
  const tx = await pool.connect()
  try {
    await tx.query('begin')
    const result = await work(tx)
    await tx.query('commit')
    return result
  } finally {
    tx.release()
  }
}

/** Returns a function that requests a run of `work`. Runs do not overlap, and one that returns true is repeated. */
function serial(work) {
  let isDue = false
  let running
  const run = async () => {
    while (isDue) {
      isDue = false
      if (await work()) isDue = true
    }
    running = undefined
  }
  return () => {
    isDue = true
    running ??= run()
    return running
  }
}
