import Libsql from 'libsql'
import { describe, expect, it, vi } from 'vitest'
import { connect, openOutbox } from '../../src/transaction/index.ts'
import { closing, recordingTopic } from '../sql/clients/databases.ts'
import { openFileBank } from '../transaction/file-bank.ts'
import { gate } from '../transaction/manual-timeout.ts'
import { openVirtualOutbox } from './virtual-outbox.ts'

/** A backlog that has been due for long. The test ends each publish through `pending`. */
async function start(events, keyOf, options) {
  const db = new Libsql(':memory:')
  const pending = []
  const publish = (event) => new Promise((resolve, reject) => pending.push({ event, resolve, reject }))
  const topic = { name: 'webhook', ordered: keyOf !== undefined, publish }
  const { outbox, advance } = await openVirtualOutbox(db, [topic], options)

  db.exec('begin')
  for (const [at, event] of events.entries()) await outbox.publish(db, topic, event, { key: keyOf?.(at) })
  db.exec('update fenbu_event set due_ms = rowid, stored_ms = rowid; commit')
  return { db, outbox, advance, pending }
}

describe.each([
  ['without keys', undefined],
  ['with keys', String],
])('a backlog %s', (_, keyOf) => {
  it('is sent in batches of batchSize, which a timeout of several publishes names', async () => {
    const { outbox, advance, pending } = await start([1, 2, 3], keyOf, { batchSize: 2 })
    await advance(12_000)
    expect(pending).toHaveLength(2)
    expect(outbox.problems).toEqual([expect.stringMatching(/has not answered.*batchSize/)])

    for (const { reject } of pending) reject(new Error('too slow'))
    await advance(100)
    expect(outbox.problems).toEqual([expect.stringMatching(/too slow.*batchSize/)])
  })

  it('no longer delays a flush once a whole batch has timed out', async () => {
    const { outbox, advance } = await start(Array(20).fill(0), keyOf, { batchSize: 2 })
    const flushed = vi.fn()
    void outbox.flush().then(flushed)
    await advance(65_000)
    expect(flushed).toHaveBeenCalled()
  })

  it('sends an event above the limit in bytes, and no other while that is unconfirmed', async () => {
    const { advance, pending } = await start(['x'.repeat(2 ** 23), 'y'], keyOf, { maxEventBytes: 2 ** 24 })
    await advance(3_000)
    expect(pending).toHaveLength(1)
    pending[0].resolve()
    await advance(100)
    expect(pending).toHaveLength(2)
  })

  it('is left alone with relay: false, and reported', async () => {
    const { db, outbox, advance, pending } = await start([1], keyOf, { relay: false })
    await outbox.flush()
    await advance(11_000)
    expect(outbox.problems).toEqual([expect.stringContaining('no process has published')])
    await outbox.close()
    expect(pending).toEqual([])
    expect(db.prepare('select due_ms from fenbu_event').all()).toEqual([{ due_ms: 1 }])
  })
})

it.each([
  ['no key', undefined],
  ['one key', () => 'k'],
])('flush waits for the whole backlog of a slow destination, with %s', async (_, keyOf) => {
  const { outbox, advance, pending } = await start([1, 2, 3], keyOf, { batchSize: 1 })
  const flushed = vi.fn()
  void outbox.flush().then(flushed)
  for (let at = 0; at < 3; at++) {
    await advance(3_000)
    expect(flushed).not.toHaveBeenCalled()
    pending[at].resolve()
  }
  await advance(100)
  expect(flushed).toHaveBeenCalled()
})

it('connect takes relay and batchSize', async () => {
  const { log, left } = await openFileBank()
  const topic = recordingTopic()
  const options = { log, databases: { left }, service: 'shop', topics: [topic] }
  const writer = await connect({ ...options, relay: false })
  await writer.run((tx) => Promise.all([1, 2, 3].map((event) => tx.publish(topic, event))))
  await writer.close()
  expect(topic.sent).toEqual([])

  const confirm = gate()
  topic.publish = vi.fn(() => confirm.opened)
  await closing(connect({ ...options, batchSize: 2 }))
  await expect.poll(() => topic.publish).toHaveBeenCalledTimes(2)
  confirm.open()
  await expect.poll(() => topic.publish).toHaveBeenCalledTimes(3)
})

it.each([{ batchSize: 0 }, { batchSize: 1_001 }, { relay: 'false' }])(
  'openOutbox refuses %o',
  async (options) => {
    const opening = openOutbox(new Libsql(':memory:'), {
      service: 'shop',
      topics: [recordingTopic()],
      ...options,
    })
    await expect(opening).rejects.toMatchObject({ code: 'OPTION_INVALID' })
  },
)
