import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { context } from '@opentelemetry/api'
import { isTracingSuppressed } from '@opentelemetry/core'
import Libsql from 'libsql'
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/index.ts'
import { KafkaSender } from '../../src/outbox/destinations/kafka/kafka-sender.ts'
import { kafkaBatchProducer, kafkaTopic, openOutbox, openSqlite } from '../../src/transaction/index.ts'
import { gate } from '../transaction/manual-timeout.ts'
import { startSdk } from '../transaction/tracing.ts'
import { openVirtualOutbox, virtualWorld } from './virtual-outbox.ts'

const OPTIONS = { messageId: 'abc', headers: {}, timeoutMs: 20_000 }
const INVALID = expect.objectContaining({ code: 'OPTION_INVALID' })

function recordingProducer(answer = () => {}) {
  const calls = []
  return {
    calls,
    values: () => calls.map((messages) => messages.map(({ value }) => JSON.parse(value))),
    async send({ messages }) {
      calls.push(messages)
      await answer(messages)
    },
  }
}

/** `commit` stores an event, and commits even if that fails. */
async function outboxFor(topic, db = new Libsql(':memory:')) {
  const { outbox, advance } = await openVirtualOutbox(db, [topic])
  const commit = (event, options) => {
    db.exec('begin')
    return outbox.publish(db, topic, event, options).finally(() => db.exec('commit'))
  }
  const waiting = () => db.prepare('select event from fenbu_event').all()
  return { db, outbox, advance, commit, waiting }
}

describe('kafkaBatchProducer', () => {
  const kafka = { producer: (settings) => ({ ...recordingProducer(), settings, isIdempotent: () => false }) }

  it('turns retries off, shortens the age of metadata and passes other settings on', () => {
    const retry = { retries: 0 }
    expect(kafkaBatchProducer(kafka).settings).toEqual({ retry, metadataMaxAge: 10_000 })
    const settings = { metadataMaxAge: 5, allowAutoTopicCreation: false }
    expect(kafkaBatchProducer(kafka, settings).settings).toEqual({ ...settings, retry })
  })

  it.each([
    [{}, [[1, 2]]],
    [{ batch: false }, [[1], [2]]],
  ])('makes a topic with %j send %j', async (options, calls) => {
    const producer = kafkaBatchProducer(kafka)
    const topic = kafkaTopic(producer, 'placed', options)
    await Promise.all([1, 2].map((event) => topic.publish(event, OPTIONS)))
    expect(producer.values()).toEqual(calls)
  })

  it('is required for batches with kafkajs', () => {
    expect(() => kafkaTopic(kafka.producer(), 'placed', { batch: true })).toThrow(INVALID)
  })

  it.each([
    ['no client', undefined, {}],
    ['settings that are no object', kafka, 'fast'],
    ['retries', kafka, { retry: { retries: 3 } }],
    ['idempotence', kafka, { idempotent: true }],
  ])('refuses %s', (_, client, settings) => {
    expect(() => kafkaBatchProducer(client, settings)).toThrow(INVALID)
  })
})

describe('kafkaTopic', () => {
  it('sends the key, the headers as text, and the id that every release derives', async () => {
    const producer = recordingProducer()
    const headers = { tenant: 'acme', version: 2, isTest: false, absent: null }
    await kafkaTopic(producer, 'placed').publish({ sku: '键盘' }, { ...OPTIONS, key: 'k', headers })

    const id = 'ba7816bf-8f01-8fea-8141-40de5dae2223'
    expect(producer.calls).toEqual([
      [
        {
          key: 'k',
          value: Buffer.from('{"sku":"键盘"}'),
          headers: { tenant: 'acme', version: '2', isTest: 'false', id },
        },
      ],
    ])
  })

  it.each([
    [null, null],
    [new Uint8Array([1, 2, 3]).subarray(1), Buffer.from([2, 3])],
  ])('sends the result %s of serialize', async (result, value) => {
    const producer = recordingProducer()
    await kafkaTopic(producer, 'placed', { serialize: async () => result }).publish(1, OPTIONS)
    expect(producer.calls[0][0].value).toStrictEqual(value)
  })

  it.each([
    [{}, [[1], [2], [3]]],
    [{ batch: true }, [[1, 2, 3]]],
    [{ batch: true, maxBytes: 200 }, [[1, 2], [3]]],
  ])('with %j sends the events of one tick as %j', async (options, calls) => {
    const producer = recordingProducer()
    const topic = kafkaTopic(producer, 'placed', options)
    await Promise.all([1, 2, 3].map((event) => topic.publish(event, OPTIONS)))
    expect(producer.values()).toEqual(calls)
  })

  it('fails only the refused event of a batch, also if the producer changes its messages', async () => {
    const producer = recordingProducer((messages) => {
      const isRefused = messages.some(({ value }) => String(value) === '2')
      for (const message of messages) message.value = null
      if (isRefused) throw new Error('invalid record')
    })
    const topic = kafkaTopic(producer, 'placed', { batch: true })
    const results = await Promise.allSettled([1, 2, 3].map((event) => topic.publish(event, OPTIONS)))
    expect(results.map(({ reason }) => reason?.code)).toEqual([undefined, 'TX_EVENT_UNCONFIRMED', undefined])
  })

  it('suppresses tracing while it sends a batch', async () => {
    startSdk()
    const seen = []
    const producer = recordingProducer(() => seen.push(isTracingSuppressed(context.active())))
    for (const batch of [true, false]) await kafkaTopic(producer, 'placed', { batch }).publish(1, OPTIONS)
    expect(seen).toEqual([true, false])
  })

  it('rejects at the timeout, and sends nothing more of that batch', async () => {
    const { world, advance } = virtualWorld()
    const answer = gate()
    const producer = recordingProducer(() => answer.opened.then(() => Promise.reject(new Error('late'))))
    const sender = new KafkaSender(producer, 'placed', 1_000, world.timers)
    const errors = []
    for (const key of 'ab')
      sender.sendInBatch({ key, value: null, headers: {} }, 20_000).catch(({ code }) => errors.push(code))

    await advance(19_999)
    expect(errors).toEqual([])
    await advance(2)
    expect(errors).toEqual(['TX_EVENT_UNCONFIRMED', 'TX_EVENT_UNCONFIRMED'])
    answer.open()
    await advance(1)
    expect(producer.calls).toHaveLength(1)
  })

  it('sends the events of a batch that has timed out alone for ten minutes', async () => {
    const { world, advance } = virtualWorld()
    const producer = recordingProducer((messages) => messages.some(({ key }) => key === 'a') && gate().opened)
    const sender = new KafkaSender(producer, 'placed', 1_000, world.timers)
    const confirmedOf = async (keys) => {
      const results = Promise.allSettled(
        keys.map((key) =>
          sender.sendInBatch({ key, value: null, headers: { id: key } }, 20_000).then(() => key),
        ),
      )
      await advance(20_001)
      return (await results).flatMap(({ value }) => value ?? [])
    }

    expect(await confirmedOf(['a', 'b'])).toEqual([])
    expect(await confirmedOf(['a', 'b', 'c', 'd'])).toEqual(['b', 'c', 'd'])
    expect(producer.calls.map(({ length }) => length)).toEqual([2, 1, 1, 2])
    await advance(600_000)
    expect(await confirmedOf(['a', 'b'])).toEqual([])
  })

  it('checks synchronously if serialize is synchronous', () => {
    const topic = kafkaTopic(recordingProducer(), 'placed', { maxBytes: 100 })
    expect(topic.checkOutboxEvent(1, {})).toBeUndefined()
    expect(() => topic.checkOutboxEvent('x'.repeat(100), {})).toThrow('maxBytes')
  })

  it('passes on the error of serialize as the cause', async () => {
    const cause = new Error('the registry is down')
    const fail = () => {
      throw cause
    }
    for (const serialize of [fail, async () => fail()]) {
      const topic = kafkaTopic(recordingProducer(), 'placed', { serialize })
      await expect(async () => topic.checkOutboxEvent(1, {})).rejects.toMatchObject({
        code: 'OPTION_INVALID',
        cause,
      })
    }
  })

  it('takes only a promise for a confirm', async () => {
    await expect(kafkaTopic({ send() {} }, 'placed').publish(1, OPTIONS)).rejects.toThrow(
      'must return a promise',
    )
  })

  it('does not send a delayed event early that another topic of its name has stored', async () => {
    const at = new Date(Date.now() + 60_000)
    await expect(kafkaTopic(recordingProducer(), 'placed').publish(1, { ...OPTIONS, at })).rejects.toThrow(
      INVALID,
    )
  })

  it.each([
    ['no producer', undefined, 'placed', {}],
    ["NestJS's client", { send() {}, subscribeToResponseOf() {} }, 'placed', {}],
    ['an invalid name', { send() {} }, 'order placed', {}],
    ['an invalid maxBytes', { send() {} }, 'placed', { maxBytes: 0 }],
    ['an invalid serialize', { send() {} }, 'placed', { serialize: 'json' }],
  ])('refuses %s', (_, producer, name, options) => {
    expect(() => kafkaTopic(producer, name, options)).toThrow(INVALID)
  })
})

describe('an outbox', () => {
  it.each([
    ['a large value', { maxBytes: 200 }, '键'.repeat(70), {}, 'TX_EVENT_TOO_LARGE'],
    ['large headers', { maxBytes: 200 }, 1, { headers: { a: 'x'.repeat(200) } }, 'TX_EVENT_TOO_LARGE'],
    ['a delay', {}, 1, { delayMs: 1_000 }, 'OPTION_INVALID'],
    ['the header id', {}, 1, { headers: { id: 'mine' } }, 'OPTION_INVALID'],
    ['a bigint', {}, 1n, {}, 'OPTION_INVALID'],
    [
      'a JSON form that serialize refuses',
      { serialize: (date) => date.toISOString() },
      new Date(),
      {},
      'OPTION_INVALID',
    ],
    ['no serialized value', { serialize: async () => {} }, 1, {}, 'OPTION_INVALID'],
  ])('stores no Kafka event with %s', async (_, topicOptions, event, options, code) => {
    const { commit, waiting } = await outboxFor(kafkaTopic(recordingProducer(), 'placed', topicOptions))
    await expect(commit(event, options)).rejects.toMatchObject({ code })
    expect(waiting()).toEqual([])
  })

  it("stores no event that the check of the application's topic refuses", async () => {
    const check = (...given) => {
      throw Object.assign(new Error('refused'), { given })
    }
    const { commit, waiting } = await outboxFor({
      name: 'hook',
      ordered: true,
      checkOutboxEvent: check,
      async publish() {},
    })
    const options = { key: 'k', headers: { a: 1 } }
    await expect(commit(7, options)).rejects.toMatchObject({ message: 'refused', given: [7, options] })
    expect(waiting()).toEqual([])
  })

  it("does not call an unrelated method check of the application's topic", async () => {
    const check = () => Promise.reject(new Error('the health check has failed'))
    const { commit, waiting } = await outboxFor({ name: 'hook', check, async publish() {} })
    await commit(7, {})
    expect(waiting()).toHaveLength(1)
  })

  it('refuses another destination with the name of a Kafka topic', async () => {
    const topics = [kafkaTopic(recordingProducer(), 'placed'), { name: 'placed', async publish() {} }]
    await expect(openOutbox(new Libsql(':memory:'), { service: 'shop', topics })).rejects.toThrow(
      'each Kafka producer',
    )
  })

  it('refuses a Kafka topic of the same name only if it has another producer or serializer', async () => {
    const producer = recordingProducer()
    const topics = [kafkaTopic(producer, 'placed'), kafkaTopic(recordingProducer(), 'placed')]
    await expect(openOutbox(new Libsql(':memory:'), { service: 'shop', topics })).rejects.toThrow(
      'each Kafka producer',
    )

    const { db, outbox, waiting } = await outboxFor(topics[0])
    db.exec('begin')
    await expect(outbox.publish(db, topics[1], 1)).rejects.toThrow('the Kafka producer')
    const asText = kafkaTopic(producer, 'placed', { serialize: String })
    await expect(outbox.publish(db, asText, 1)).rejects.toThrow('serialize function')
    await outbox.publish(db, kafkaTopic(producer, 'placed'), 2)
    db.exec('commit')
    expect(waiting()).toHaveLength(1)
  })

  it('that is cut off from Kafka leaves its failed events to another relay', async () => {
    const broken = recordingProducer(() => Promise.reject(new Error('no connection')))
    const { db, outbox, advance, commit } = await outboxFor(kafkaTopic(broken, 'placed', { ordered: true }))
    for (const event of [1, 2]) await commit(event, { key: 'k' })
    await outbox.flush()
    db.exec('update fenbu_event set due_ms = 0')
    await advance(1_400)
    expect(broken.values()).toEqual([[1]])

    const healthy = recordingProducer()
    const other = await outboxFor(kafkaTopic(healthy, 'placed', { ordered: true }), db)
    await other.advance(1_000)
    expect(healthy.values()).toEqual([[1], [2]])
  })
})

it('tx.publish of an application without mq reaches Kafka, and a refused event rolls its transaction back', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'fenbu-kafka-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const shop = await openSqlite(`sqlite:${folder}/shop.db`)
  onTestFinished(() => shop.close())
  const producer = recordingProducer()
  const placed = kafkaTopic(producer, 'placed')
  const transactions = {
    log: `sqlite:${folder}/log.db`,
    databases: { shop },
    service: 'shop',
    topics: [placed],
  }
  const app = await connect('static:', { transactions })
  onTestFinished(() => app.close())

  const refused = app.transaction(async (tx) => {
    await tx.publish(placed, 1)
    await tx.publish(placed, 2, { delayMs: 1_000 })
  })
  await expect(refused).rejects.toThrow('Kafka cannot delay')
  await app.transaction((tx) => tx.publish(placed, 3))
  await expect.poll(producer.values).toEqual([[3]])

  await app.transaction(async (tx) => {
    await tx.publish(placed, 4)
    void tx.publish(placed, 5)
  })
  await expect.poll(() => producer.values().flat().sort()).toEqual([3, 4, 5])
})
