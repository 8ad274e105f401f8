import assert from 'node:assert/strict'
import { connect as connectMq } from 'fenbu/mq'
import { connect, kafkaTopic, openInbox, openOutbox } from 'fenbu/transaction'
import { given, uniqueName } from '../../cell.js'
import { openPool, SQL_SERVERS, sqliteUrl } from '../../setups/sql.js'
import { applicationPool, ignore, NAME, onEach } from '../setups.js'

const TIMEOUT_MS = 5_000
/** The wait for a poll of the sagas, and for the steps that are being settled. */
const SAGAS_MS = 2_000
const IS_LEASED = { postgres: 'lease_ends > now()', mysql: 'lease_ends_ms > 1000 * unix_timestamp(now(3))' }

async function relaying(topic, beneath) {
  const pool = await applicationPool(given.postgres)
  const outbox = await openOutbox(pool, { service: 'shop', topics: [topic] })
  async function use() {
    const client = await pool.connect()
    await client.query('begin')
    await outbox.publish(client, topic, 1)
    await client.query('commit')
    client.release()
    await outbox.flush()
  }
  return { handle: outbox, use, beneath }
}

async function logging(log) {
  const databases = { [NAME]: await applicationPool(given.postgres) }
  const transactions = await connect({ log, databases, timeoutMs: TIMEOUT_MS })
  const step = transactions.step(NAME, { action: ignore, cancel: ignore })
  async function verify() {
    const engine = log.startsWith('mysql') ? 'mysql' : 'postgres'
    const result = await (await openPool(engine)).query(
      `select 1 from fenbu_coordinator where ${IS_LEASED[engine]}`,
    )
    assert.deepEqual(result.rows ?? result[0], [])
  }
  return { handle: transactions, use: () => transactions.run((tx) => tx.call(step, 1)), verify }
}

async function branching(url) {
  const pool = await applicationPool(url)
  const transactions = await connect({ log: sqliteUrl(), databases: { [NAME]: pool }, timeoutMs: TIMEOUT_MS })
  return {
    handle: transactions,
    use: () => transactions.run(async (tx) => (await tx.use(pool)).query('select 1')),
  }
}

export const rows = {
  ...onEach(['postgres'], 'the log', {
    covers: ['transaction Transactions.close'],
    conditions: ['idle', 'slow'],
    waitsMs: SAGAS_MS,
    open: logging,
  }),
  ...onEach(['mysql'], 'the log', {
    needs: ['postgres'],
    conditions: ['idle', 'slow'],
    waitsMs: SAGAS_MS,
    open: logging,
  }),
  ...onEach(['mysql'], "the log in the application's pool", {
    needs: ['postgres'],
    conditions: ['idle'],
    waitsMs: SAGAS_MS,
    open: async (url) => logging(await applicationPool(url)),
  }),
  ...onEach(['fenbu'], 'the log', {
    needs: ['postgres'],
    conditions: ['idle'],
    waitsMs: SAGAS_MS,
    open: logging,
  }),
  ...onEach(['postgres', 'mysql', 'fenbu'], 'the log of a running saga', {
    needs: ['postgres'],
    conditions: ['busy'],
    awaitsCall: true,
    waitsMs: SAGAS_MS,
    open: logging,
  }),
  ...onEach(SQL_SERVERS, 'a running XA transaction', {
    conditions: ['busy'],
    awaitsCall: true,
    open: branching,
  }),
  ...onEach(SQL_SERVERS, 'an outbox', {
    covers: ['transaction Outbox.close'],
    async open(url) {
      const outbox = await openOutbox(await applicationPool(url), {
        service: 'shop',
        topics: [kafkaTopic({ send: ignore }, NAME)],
      })
      return { handle: outbox, use: () => outbox.flush() }
    },
  }),
  ...onEach(['amqp'], 'the topic of an outbox', {
    needs: ['postgres'],
    conditions: ['busy'],
    async open(url) {
      const mq = connectMq(url, { drainTimeoutMs: 2_000 })
      const topic = mq.topic(NAME)
      await (await topic.subscribe('audit', ignore)).close()
      return relaying(topic, [mq])
    },
  }),
  // The application owns the producer, of which fenbu sees only `send`. This one falls silent with the network.
  ...onEach(['postgres'], 'an outbox with a substitute for a Kafka producer', {
    conditions: ['busy'],
    async open(url) {
      const remote = await applicationPool(url)
      return relaying(kafkaTopic({ send: () => remote.query('select 1') }, NAME))
    },
  }),
  ...onEach(SQL_SERVERS, 'an inbox', {
    covers: ['transaction Inbox.close'],
    conditions: ['busy'],
    async open(url) {
      const inbox = await openInbox(await applicationPool(url))
      const handler = inbox.idempotent(NAME, ignore)
      return { handle: inbox, use: () => handler(1, { messageId: uniqueName() }) }
    },
  }),
}
