import { readFileSync } from 'node:fs'
import { trace } from '@opentelemetry/api'
import Libsql from 'libsql'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect as connectApp } from '../../src/index.ts'
import { connect, openOutbox } from '../../src/transaction/index.ts'
import { openFileBank } from '../transaction/file-bank.ts'
import { inRequest, startSdk, stopSdk } from '../transaction/tracing.ts'
import { insertEvent, OLD_TABLE } from './event-rows.ts'
import { openVirtualOutbox, samplesOf } from './virtual-outbox.ts'

/** Each opens an outbox, and returns a function that commits one event. */
const OUTBOXES = {
  async openOutbox(topic, db = new Libsql(':memory:')) {
    const outbox = await openOutbox(db, { service: 'shop', topics: [topic] })
    onTestFinished(() => outbox.close())
    return async (event, options) => {
      db.exec('begin')
      await outbox.publish(db, topic, event, options)
      db.exec('commit')
    }
  },
  async connect(topic) {
    const { log, left } = await openFileBank()
    const transactions = await connect({ log, databases: { left }, service: 'shop', topics: [topic] })
    onTestFinished(() => transactions.close())
    return (event, options) => transactions.run((tx) => tx.publish(topic, event, options))
  },
}

/** A topic of the embedded broker. `handled` has the headers and the trace of each event that its subscriber gets. */
async function openTopic() {
  const app = await connectApp('embedded:')
  onTestFinished(() => app.close())
  const topic = app.topic('placed')
  const handled = {}
  await topic.subscribe('delivery', (event, { headers }) => {
    handled[event] = { headers, traceId: trace.getActiveSpan()?.spanContext().traceId }
  })
  return { topic, handled }
}

describe.each(Object.entries(OUTBOXES))('an event of %s', (_, open) => {
  it('is sent and handled in the trace of its own request, with its headers', async () => {
    const exported = startSdk()
    const { topic, handled } = await openTopic()
    const publish = await open(topic)
    const headers = { tenant: '租户', count: 1.5, isTest: false, note: null }

    const first = await inRequest(() => publish('first'))
    const second = await inRequest(() =>
      publish('second', { headers: { ...headers, 'fenbu-gid': 'forwarded' } }),
    )
    await publish('untraced')

    const sends = () => exported.getFinishedSpans().filter(({ name }) => name.startsWith('send'))
    await expect.poll(() => [Object.keys(handled).length, sends().length]).toEqual([3, 3])
    expect(handled).toMatchObject({ first: { traceId: first }, second: { traceId: second, headers } })
    expect(handled.second.headers['fenbu-gid']).not.toBe('forwarded')
    expect([first, second]).not.toContain(handled.untraced.traceId)
    expect(sends().map((span) => span.spanContext().traceId)).toEqual(expect.arrayContaining([first, second]))
  })
})

it('a relay without OpenTelemetry passes the trace on', async () => {
  const db = new Libsql(':memory:')
  startSdk()
  const topic = { name: 'placed', publish: vi.fn(async () => {}) }
  const traced = await openOutbox(db, { service: 'shop', topics: [topic] })
  await traced.close()
  db.exec('begin')
  const traceId = await inRequest(() => traced.publish(db, topic, 'a'))
  db.exec('commit')

  stopSdk()
  await (await openOutbox(db, { service: 'shop', topics: [topic] })).close()
  expect(topic.publish.mock.calls).toMatchObject([
    ['a', { headers: { traceparent: expect.stringContaining(traceId) } }],
  ])
})

it.each([
  ['throws', () => JSON.parse('')],
  ['writes too much', (_, carrier) => Object.assign(carrier, { baggage: 'x'.repeat(20_000) })],
])('an event is published without a trace if the propagator %s', async (_, inject) => {
  startSdk({ inject, extract: (given) => given, fields: () => [] })
  const warned = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  onTestFinished(() => warned.mockRestore())
  const topic = { name: 'placed', publish: vi.fn(async () => {}) }
  const publish = await OUTBOXES.openOutbox(topic)

  await inRequest(() => publish('a'))
  await expect.poll(() => topic.publish.mock.calls).toHaveLength(1)
  expect(Object.keys(topic.publish.mock.calls[0][1].headers)).toEqual(['fenbu-gid'])
  expect(warned.mock.calls).toMatchObject([[expect.any(String), { type: 'FenbuObserverFailure' }]])
})

it('the metrics count events with and without headers under their topic', async () => {
  const db = new Libsql(':memory:')
  const topic = { name: 'placed', publish: () => Promise.reject(new Error('refused')) }
  const { outbox, advance } = await openVirtualOutbox(db, [topic])
  db.exec('begin')
  for (const headers of [{}, { tenant: 'a' }]) await outbox.publish(db, topic, 1, { headers })
  db.exec('commit')

  await advance(10_100)
  expect(samplesOf(outbox.metrics, 'fenbu_outbox_events')).toEqual({ placed: 2 })
})

it('reports the events of a topic that no process relays, until they are gone', async () => {
  const db = new Libsql(':memory:')
  const { outbox, advance } = await openVirtualOutbox(db, [{ name: 'placed', publish: async () => {} }])
  db.exec(insertEvent('ordered'))
  await advance(10_100)
  expect(outbox.problems).toEqual([])

  db.exec('update fenbu_event set stored_ms = due_ms - 61000')
  await advance(10_100)
  expect(outbox.problems).toEqual([expect.stringMatching(/events of .ordered. within/)])

  db.exec('delete from fenbu_event')
  await advance(10_100)
  expect(outbox.problems).toEqual([])
})

it('publishes the stored rows of version 3', async () => {
  const db = new Libsql(':memory:')
  const topic = { name: 'placed', publish: vi.fn(async () => {}) }
  await (await openOutbox(db, { service: 'shop', topics: [topic] })).close()
  db.exec(OLD_TABLE)
  db.exec(readFileSync(new URL('fixtures/event-rows-3.sql', import.meta.url), 'utf8'))

  await OUTBOXES.openOutbox(topic, db)
  await expect
    .poll(() => Object.fromEntries(topic.publish.mock.calls))
    .toMatchObject({
      'with headers': { headers: { tenant: '租户' } },
      traced: { headers: { traceparent: '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01' } },
    })
})
