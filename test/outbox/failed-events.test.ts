import Libsql from 'libsql'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { VirtualTime } from '../../sim/simulator/index.ts'
import { connect as connectApp } from '../../src/index.ts'
import { mqClientError } from '../../src/mq/internal.ts'
import { kafkaTopic } from '../../src/transaction/index.ts'
import { InDoubtBranches } from '../../src/transaction/metrics.ts'
import { openFileBank } from '../transaction/file-bank.ts'
import { gate } from '../transaction/manual-timeout.ts'
import { insertEvents } from './event-rows.ts'
import { loggedEvents, openVirtualOutbox, samplesOf } from './virtual-outbox.ts'

const NOW_MS = `cast(unixepoch('subsec') * 1000 as integer)`

/** `answer` plays the broker. `store` commits events; a key selects the ordered topic. */
async function start(answer, db = new Libsql(':memory:'), options = {}) {
  const [tried, sent] = [[], []]
  const publish = async (event) => {
    tried.push(event)
    await answer(event)
    sent.push(event)
  }
  const [plain, other, steps] = ['plain', 'other', 'steps'].map((name) => ({
    name,
    ordered: name === 'steps',
    publish,
  }))
  const { outbox, advance } = await openVirtualOutbox(db, [plain, other, steps], options)
  const store = async (events, key, topic = key ? steps : plain) => {
    db.exec('begin')
    for (const event of events) await outbox.publish(db, topic, event, key ? { key } : {})
    db.exec('commit')
  }
  /** Fails the events once more, and returns the delay of the first. */
  const retry = async () => {
    db.exec(`update fenbu_event set due_ms = 0`)
    const beforeMs = Date.now()
    await outbox.flush()
    const [{ due }] = db.prepare(`select max(due_ms) as due from fenbu_event`).all()
    return { atLeastMs: due - Date.now() - 2, atMostMs: due - beforeMs + 2 }
  }
  return { db, outbox, advance, tried, sent, store, retry, other }
}

const refusing = (error) => (event) => (String(event).startsWith('bad') ? Promise.reject(error) : undefined)

function expectBackoff({ atLeastMs, atMostMs }, fullMs: number) {
  expect(atMostMs).toBeGreaterThanOrEqual(fullMs / 2)
  expect(atLeastMs).toBeLessThanOrEqual(fullMs)
}

describe.each([
  ['without a key', undefined],
  ['with a key', 'key'],
])('a failing event %s', (_, key) => {
  it('backs off up to a minute, is kept with its attempts and last error, and another relay continues the count', async () => {
    const first = await start(refusing(new Error('first\0')))
    await first.store(['bad'], key)
    for (const fullMs of [500, 1_000, 2_000, 4_000]) expectBackoff(await first.retry(), fullMs)
    await first.outbox.close()
    const { db, retry, outbox } = await start(refusing(mqClientError('MQ_NOT_TAKEN', 'second')), first.db)
    for (const fullMs of [8_000, 16_000, 32_000, 60_000, 60_000]) expectBackoff(await retry(), fullMs)
    expect(db.prepare('select attempts, last_error as error from fenbu_event').all()).toMatchObject([
      { attempts: 9, error: expect.stringMatching(/MQ_NOT_TAKEN.*second/) },
    ])
    await outbox.flush()
    expect(outbox.problems).toEqual([expect.stringContaining('second')])
  })

  const kafka = (fields) => {
    const cause = Object.assign(new Error('failed'), fields)
    const topic = kafkaTopic(
      { send: () => Promise.reject(new Error('no more retries', { cause })) },
      'placed',
    )
    return (event) => topic.publish(event, { messageId: 'a/1', headers: {}, timeoutMs: 20_000 })
  }
  it.each([
    [5_000, 'the broker is unreachable', refusing(mqClientError('MQ_UNREACHABLE', 'down'))],
    [
      5_000,
      'a webhook is unreachable',
      refusing(new TypeError('failed', { cause: { code: 'ECONNREFUSED' } })),
    ],
    [5_000, 'Kafka is silent', kafka({ name: 'KafkaJSRequestTimeoutError' })],
    [5_000, 'Kafka has no leader', kafka({ code: 5 })],
    [60_000, 'Kafka refuses its size', kafka({ code: 10 })],
  ])('backs off up to %i ms while %s', async (longestMs, _, answer) => {
    const { store, retry } = await start(answer)
    await store(['bad'], key)
    for (const fullMs of [500, 1_000, 2_000, 4_000, 8_000, 16_000, 32_000])
      expectBackoff(await retry(), Math.min(fullMs, longestMs))
  })

  it('does not delay other events while the broker leaves it unanswered, and is published once', async () => {
    const [confirm, logged] = [gate(), loggedEvents()]
    const { db, outbox, advance, tried, sent, store } = await start(
      (event) => event === 'slow' && confirm.opened,
    )
    await store(['slow'], key)
    await advance(100)
    await store(['quick'], key && 'another key')
    await advance(1_500)
    expect(sent).toEqual(['quick'])
    // Its work lease expires.
    db.exec(`update fenbu_event set due_ms = 0`)
    await advance(12_000)
    expect(outbox.problems).toEqual([expect.stringMatching(/the destination of "\S+" has not answered/)])
    confirm.open()
    await advance(2_000)
    expect([tried, outbox.problems, db.prepare(`select 1 from fenbu_event`).all()]).toEqual([
      ['slow', 'quick'],
      [],
      [],
    ])
    expect(logged).toEqual(['transaction.stuck', 'transaction.recovered'])
  })

  it('fails at the deadline if its publish never ends, and is published again', async () => {
    const answer = vi.fn().mockReturnValueOnce(new Promise(() => {}))
    const { db, outbox, advance, sent, store, retry } = await start(answer)
    await store(['lost'], key)
    await advance(30_100)
    expect(db.prepare('select last_error as error from fenbu_event').all()).toMatchObject([
      { error: expect.stringContaining('did not end within') },
    ])
    await retry()
    expect([sent, outbox.problems]).toEqual([['lost'], []])
  })

  it('is awaited by flush after its batch has ended', async () => {
    const confirm = gate()
    const { db, outbox, advance, store } = await start(() => confirm.opened)
    await store(['slow'], key)
    await advance(2_000)
    setImmediate(confirm.open)
    await outbox.flush()
    expect(db.prepare(`select 1 from fenbu_event`).all()).toEqual([])
  })
})

it('a topic that does not answer has at most two batches in flight, and other topics go on', async () => {
  const { advance, tried, sent, store, other } = await start(
    (event) => event !== 'other' && new Promise(() => {}),
  )
  await store(Array.from({ length: 1_200 }, (_, at) => at))
  await advance(5_000)
  await store(['other'], undefined, other)
  await advance(1_000)
  expect([tried.length, sent]).toEqual([501, ['other']])
})

it('an event that keeps failing stays a problem after another has failed and succeeded', async () => {
  let hasFailed = false
  const { outbox, store, db } = await start((event) => {
    if (event === 'bad' || !hasFailed) throw new Error(`refused ${event}`)
  })
  await store(['bad', 'once'])
  await outbox.flush()
  hasFailed = true
  db.exec(`update fenbu_event set due_ms = case event when '"once"' then 0 else ${NOW_MS} + 100000 end`)
  await outbox.flush()
  expect(outbox.problems).toEqual([expect.stringContaining('refused bad')])
})

it('the metrics have the age of the oldest event, and an event that is gone leaves no problem', async () => {
  const { db, outbox, advance, store } = await start(refusing(new Error('no')))
  await store(['bad 1', 'bad 2'], 'key')
  await outbox.flush()
  db.exec(
    `update fenbu_event set stored_ms = coalesce(stored_ms, due_ms) - 3600000, due_ms = ${NOW_MS} + 100000`,
  )
  db.exec(
    insertEvents('without a relay', `select 'a/1', '1', ${NOW_MS} - 7200000`, 'message_id, event, stored_ms'),
  )
  await advance(10_001)
  const hours = (count) => expect.toSatisfy((seconds) => Math.floor(seconds / 3_600) === count)
  expect(samplesOf(outbox.metrics, 'fenbu_outbox_events')).toEqual({
    plain: 0,
    other: 0,
    steps: 2,
    'without a relay': 1,
  })
  expect(samplesOf(outbox.metrics, 'fenbu_outbox_oldest_event_age_seconds')).toEqual({
    plain: 0,
    other: 0,
    steps: hours(1),
    'without a relay': hours(2),
  })
  expect(outbox.problems).toHaveLength(1)
  db.exec('delete from fenbu_event')
  await advance(1_001)
  expect(outbox.problems).toEqual([])
})

it('a branch is in doubt from the second scan that finds it prepared', () => {
  const time = new VirtualTime()
  const branches = new InDoubtBranches(time.clock)
  const scan = (...transactions) => {
    branches.scanned(
      'orders',
      transactions.map((transaction) => ({ transaction, sinceMs: time.clock.wallMs() - 60_000 })),
    )
    return branches.metrics(['orders']).map(({ samples }) => samples[0].value)
  }
  expect([scan('a', 'b'), scan('a', 'c'), scan('d')]).toEqual([
    [0, 0],
    [1, 60],
    [0, 0],
  ])
})

it('an application serves the metrics of its transactions, and of an added source', async () => {
  const { log, left } = await openFileBank()
  const app = await connectApp('embedded:', {
    transactions: { log, databases: { left }, topics: ['unread'] },
  })
  onTestFinished(() => app.close())
  await app.transaction((tx) => tx.publish(app.topic('unread'), 1))
  await expect.poll(() => app.metrics()).toContain('fenbu_outbox_events{database="left",topic="unread"} 1')
  expect(app.metrics()).toContain('fenbu_transaction_in_doubt{database="left"} 0')
  const remove = app.addMetrics(() => [
    { name: 'own', help: '', type: 'gauge', samples: [{ labels: {}, value: 7 }] },
  ])
  expect(app.metrics()).toContain('\nown 7')
  remove()
  expect(app.metrics()).not.toContain('\nown 7')
})
