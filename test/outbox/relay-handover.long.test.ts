import Libsql from 'libsql'
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect as connectApp } from '../../src/index.ts'
import { connect as connectMq } from '../../src/mq/index.ts'
import { routeTopics } from '../../src/outbox/destinations/destination.ts'
import { TableRelay } from '../../src/outbox/relay/table-relay.ts'
import { LocalDatabase } from '../../src/sql/local/local-database.ts'
import { refusedAddress } from '../free-port.ts'
import { closing, recordingTopic } from '../sql/clients/databases.ts'
import { gate } from '../transaction/manual-timeout.ts'
import { insertEvent, insertEvents } from './event-rows.ts'
import { openVirtualOutbox, virtualWorld } from './virtual-outbox.ts'

const never = () => new Promise(() => {})

/** A database in which a process that has ended has left these events. */
async function leave(topic, events, options = {}) {
  const db = new Libsql(':memory:')
  const { outbox } = await openVirtualOutbox(db, [topic])
  await outbox.close()
  db.exec('begin')
  for (const event of events) await outbox.publish(db, topic, event, options)
  db.exec('commit')
  return db
}

async function flush(db, topic) {
  const { outbox } = await openVirtualOutbox(db, [topic])
  await outbox.flush()
  return outbox
}

async function openRelay(db, topic) {
  const { world, advance } = virtualWorld()
  const database = await LocalDatabase.open('test', db, {})
  const relay = new TableRelay(
    database,
    routeTopics('test', [topic], 'shop'),
    { pollMs: 100, leaseMs: 40_000, batchSize: 100, batchBytes: 8 * 2 ** 20, relay: true },
    world,
  )
  await relay.open()
  return { database, relay, advance }
}

describe('after a deploy', () => {
  it('the relay publishes an event that the new schema refuses, which still applies to new events', async () => {
    const app = await closing(connectApp('embedded:'))
    const received = []
    await app.topic('changed').subscribe('history', (event) => void received.push(event))
    const db = await leave(app.topic('changed'), ['old'])

    const validate = () => ({ issues: [{ message: 'currency is required' }] })
    const strict = app.topic('changed', { schema: { '~standard': { version: 1, vendor: 'test', validate } } })
    const outbox = await flush(db, strict)
    expect(outbox.problems).toEqual([])
    await expect.poll(() => received).toEqual(['old'])
    await expect(outbox.publish(db, strict, 'new')).rejects.toMatchObject({ code: 'MQ_BODY_INVALID' })
  })

  it.each([
    ['has become ordered', {}, {}, { ordered: true }],
    ['is no longer ordered', { ordered: true }, { key: 'k' }, {}],
    [
      'has another codec',
      {},
      {},
      { codec: { contentType: 'a/b', encode: (body) => body.bytes(), decode: String } },
    ],
  ])('an event whose topic %s is reported with a remedy that works', async (_, before, options, after) => {
    const app = await closing(connectApp('embedded:'))
    const earlier = app.topic('changed', before)
    const received = []
    await earlier.subscribe('history', (event) => void received.push(event))
    const db = await leave(earlier, ['old'], options)

    const { problems } = await flush(db, app.topic('changed', after))
    expect(problems).toEqual([expect.stringMatching(/"changed" forbid.*earlier options.*fenbu outbox drop/)])

    db.exec('update fenbu_event set due_ms = 0')
    await flush(db, earlier)
    await expect.poll(() => received).toEqual(['old'])
  })
})

describe.each([
  ['without a key', {}],
  ['with a key', { key: 'k' }],
])('the relay of events %s', (_, options) => {
  const isOrdered = 'key' in options

  /** Starts a relay with this `publish` on the events 1 to 3. `healthy` is the topic of another process. */
  async function start(publish) {
    const healthy = recordingTopic(isOrdered)
    const db = await leave(healthy, [1, 2, 3], options)
    const { database, relay, advance } = await openRelay(db, { ...healthy, publish })
    relay.startPolling()
    await advance(10)
    return { db, database, relay, advance, healthy }
  }

  it('deletes the events that are confirmed while it closes, and starts no further one of a key', async () => {
    const confirm = gate()
    const { db, relay, healthy } = await start(() => confirm.opened)
    const closed = relay.close()
    confirm.open()
    await closed

    await flush(db, healthy)
    expect(healthy.events()).toEqual(isOrdered ? [2, 3] : [])
    expect(db.prepare(`select 1 from fenbu_event`).all()).toEqual([])
  })

  it.each([1, 2])('returns its leases after 1 s if the broker is silent from event %i on', async (first) => {
    const { db, relay, advance, healthy } = await start(async (event) => event >= first && never())
    await Promise.all([relay.close(), advance(1_001)])

    expect(db.prepare('select 1 from fenbu_event where attempts > 0').all()).toEqual([])
    await flush(db, healthy)
    expect(healthy.events()).toEqual([1, 2, 3].slice(first - 1))
    expect(healthy.sent[0].mayBeDuplicate).toBe(true)
  })

  it('closes within 3 s if the database is silent too', async () => {
    const { database, relay, advance } = await start(never)
    database.orm.queryAlone = never
    let isClosed = false
    void relay.close().then(() => (isClosed = true))
    await advance(3_001)
    expect(isClosed).toBe(true)
  })

  it('leaves a failed event to other relays for a poll interval, and then tries it again', async () => {
    const tried = []
    const { db, advance } = await start(async (event) => {
      tried.push(event)
      throw new Error('no connection')
    })
    tried.length = 0
    db.exec(`update fenbu_event set due_ms = 0`)
    await advance(1_400)
    expect(tried).toEqual([])
    await advance(600)
    expect(tried).toContain(1)
  })

  it('withdraws its publishes when it closes, so that a client without a broker need not wait for them', async () => {
    const mq = connectMq(`amqp://${await refusedAddress()}`)
    onTestFinished(() => mq.close())
    const topic = mq.topic('placed', { ordered: isOrdered })
    const db = await leave(topic, [1], options)
    const { relay, advance } = await openRelay(db, topic)
    const flushed = relay.flushDue()
    await expect.poll(() => mq.status.sending.messages).toBe(1)

    await Promise.all([relay.close(), flushed, advance(1_001)])
    expect(mq.status.sending.messages).toBe(0)
  })

  it('leases nothing while its client cannot connect, and reports that', async () => {
    const healthy = (await closing(connectApp('embedded:'))).topic('placed', { ordered: isOrdered })
    const received = []
    await healthy.subscribe('history', (event) => void received.push(event))
    const db = await leave(healthy, [1, 2, 3], options)
    const mq = connectMq(`amqp://${await refusedAddress()}`)
    onTestFinished(() => mq.close())
    const cutOff = mq.topic(healthy.name, { ordered: isOrdered })
    await expect(cutOff.publish(0, { ...options, timeoutMs: 1 })).rejects.toThrow('1 ms')

    const { outbox, advance } = await openVirtualOutbox(db, [cutOff])
    await expect.poll(() => outbox.problems).toEqual([expect.stringContaining('cannot publish to')])
    await advance(3_000)
    await flush(db, healthy)
    await expect.poll(() => received).toEqual([1, 2, 3])
  })
})

/** Each row has the id, the event, the key hash, the number within the key and the due time. `numbers` has 2,000 to 5,999. */
function insertKeyed(db, { name }, rows) {
  const numbers = 'numbers (n) as (select 2000 union all select n + 1 from numbers where n < 5999)'
  const columns = 'message_id, event, key_hash, seq, due_ms, event_key'
  db.exec(insertEvents(name, `with recursive ${numbers} select *, 'k' from (${rows})`, columns))
}

it('a relay finds a key among more failing ones than a batch holds, wherever its scan stands', async () => {
  const topic = recordingTopic(true)
  const db = await leave(topic, [])
  insertKeyed(db, topic, `select n || '/1', 0, n / 2, n, (1 - n % 2) * ${Date.now() + 170_000} from numbers`)

  const outbox = await flush(db, topic)
  for (const hash of ['2999a', '1000a', '2200a']) {
    insertKeyed(db, topic, `select '${hash}/1', '"${hash}"', '${hash}', 1, 1`)
    await outbox.flush()
    expect(topic.sent.splice(0)).toMatchObject([{ event: hash }])
  }
})

it('a new event is in the next batch, however many failing keys come before it in the scan', async () => {
  const topic = recordingTopic(true)
  const db = await leave(topic, [])
  // Each of 2,000 keys has two events. The retry of every hundredth key is due, and ends a step of the scan.
  insertKeyed(
    db,
    topic,
    `select n || '/1', 0, n / 2, n, iif(n % 2 = 1 or n % 200 = 0, n, ${Date.now() + 170_000}) from numbers`,
  )
  insertKeyed(db, topic, `select 'new/1', '"new"', 'z', 1, 6000`)

  // Closing the relay ends the flush after its first batch.
  const publish = (...values) => topic.publish(...values).then(() => void relay.close())
  const { relay } = await openRelay(db, { ...topic, publish })
  await relay.flushDue()
  expect(topic.events()).toContain('new')
})

it('a relay goes on after a migration has renamed an index', async () => {
  const topic = recordingTopic()
  const db = await leave(topic, [1])
  const outbox = await flush(db, topic)
  db.exec(`drop index fenbu_event_index; create index "by ""due"" time" on fenbu_event (due_ms)`)
  db.exec(insertEvent(topic.name, '2'))

  // The first batch fails on the old name.
  await outbox.flush()
  await outbox.flush()
  expect([topic.events(), outbox.problems]).toEqual([[1, 2], []])
})
