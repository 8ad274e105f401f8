import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { BrokerLink } from '../../src/mq/connection/broker-link.ts'
import { emittedWarnings } from './emitted-warnings.ts'
import { scriptedBroker } from './scripted-broker.ts'
import { VirtualBroker } from './virtual-broker.ts'
import { virtualScene } from './virtual-scene.ts'

const range = (length) => Array.from({ length }, (_, at) => at)
const refusal = (replyCode, replyText) => ({ replyCode, replyText, classId: 0, methodId: 0 })

/** A broker that, like RabbitMQ, leaves a declaration unanswered while the node of its queue is down. */
function start(isDown, script = {}, options = {}) {
  const broker = new VirtualBroker('unavailable')
  const seen = { published: [], consumers: new Map(), unanswered: [], deleted: [], channels: 0 }
  const tags = new Map()
  broker.listen(
    scriptedBroker({
      'channel.open'(peer, channel) {
        seen.channels++
        peer.send(channel, 'channel.open-ok', { channelId: new Uint8Array() })
      },
      'channel.close'(peer, channel) {
        seen.channels--
        peer.send(channel, 'channel.close-ok', {})
      },
      'queue.declare'(peer, channel, { fields: { queue } }) {
        const answer = () =>
          peer.send(channel, 'queue.declare-ok', { queue, messageCount: 0, consumerCount: 0 })
        if (isDown(queue))
          seen.unanswered.push({
            answer,
            refuse: (...reply) => peer.send(channel, 'channel.close', refusal(...reply)),
          })
        else answer()
      },
      'queue.delete'(peer, channel, { fields }) {
        seen.deleted.push(fields.queue)
        peer.send(channel, 'queue.delete-ok', { messageCount: 0 })
      },
      'basic.consume'(peer, channel, { fields }) {
        seen.consumers.set(fields.queue, (message) => peer.deliver(channel, message))
        peer.send(channel, 'basic.consume-ok', { consumerTag: 'fenbu' })
      },
      'basic.publish'(peer, channel, { fields: { routingKey } }, properties) {
        tags.set(peer, (tags.get(peer) ?? 0) + 1)
        seen.published.push({ routingKey, ...properties })
        if (!isDown(routingKey))
          peer.send(channel, 'basic.ack', { deliveryTag: tags.get(peer), multiple: false })
      },
      ...script,
    }),
  )
  const mq = broker.client({ drainTimeoutMs: 0, ...options })
  const run = (work) => broker.until(work)
  onTestFinished(() => run(mq.close()))
  const resetLinks = () => {
    for (const link of broker.network.links) if (!link.closed) link.reset()
  }
  return { mq, seen, run, resetLinks, pause: (ms) => run(broker.pause(ms)), warnings: emittedWarnings() }
}

describe('a queue whose node is down', () => {
  it('delays no message for another queue, is reported, and gets its own messages in order later', async () => {
    let isDown = true
    const { mq, seen, run, pause, warnings } = start((queue) => isDown && queue === 'emails')
    const emails = [
      mq.queue('emails').send(1, { messageId: 'first' }),
      mq.queue('emails', { declare: false }).send(2, { messageId: 'second' }),
      mq.queue('emails').send(3, { messageId: 'third' }),
    ]
    await run(mq.queue('payments').send(1, { messageId: 'payment', timeoutMs: 2_000 }))
    await expect(run(mq.queue('emails').send(4, { timeoutMs: 5_000 }))).rejects.toMatchObject({
      outcome: 'not-executed',
      message: expect.stringContaining('does not answer'),
    })
    expect(mq.status).toMatchObject({
      problem: undefined,
      sending: { problem: expect.stringContaining('"emails"') },
    })
    expect(warnings).toMatchObject([{ type: 'FenbuTopology' }])

    isDown = false
    seen.unanswered[0].answer()
    await run(Promise.all(emails))
    await pause(100)
    expect(seen.published.map(({ messageId }) => messageId)).toEqual(['payment', 'first', 'second', 'third'])
    expect([mq.status.sending.problem, seen.channels]).toEqual([undefined, 2])
  })

  it('gives up its share of a full send buffer', async () => {
    const { mq, run, pause } = start((queue) => queue === 'emails', {}, { maxWaitingBytes: 1_000 })
    const email = mq
      .queue('emails')
      .send(1)
      .catch((error) => error)
    await pause(2_000)
    await run(mq.queue('payments').send(1))
    expect(await email).toMatchObject({ code: 'MQ_TOO_MUCH_WAITING', outcome: 'not-executed' })
  })

  it('keeps no other consumer from resuming, even if there are forty such queues', async () => {
    let isDown = false
    const { mq, seen, run, pause, resetLinks } = start((queue) => isDown && queue !== 'payments')
    const classic = range(40).map((at) => `classic-${at}`)
    await run(Promise.all([...classic, 'payments'].map((name) => mq.queue(name).consume(() => {}))))
    expect(seen.channels).toBe(42)

    isDown = true
    seen.consumers.clear()
    resetLinks()
    await pause(8_000)
    expect([...seen.consumers.keys()]).toEqual(['payments'])
    expect(mq.status.consumers.filter(({ problem }) => problem).map(({ queue }) => queue)).toEqual(classic)
    await expect(run(mq.queue('classic-0').consume(() => {}, { timeoutMs: 2_000 }))).rejects.toThrow(
      'requests for queue "classic-0"',
    )
    expect(seen.unanswered).toHaveLength(40)
  })

  it("exceeds the user's channel limit only once, and then keeps a channel for replicated queues", async () => {
    const opened = new Map()
    const { mq, run, pause } = start((queue) => queue.startsWith('classic'), {
      'channel.open'(peer, channel) {
        opened.set(peer, (opened.get(peer) ?? 0) + 1)
        if (opened.get(peer) <= 3) peer.send(channel, 'channel.open-ok', { channelId: new Uint8Array() })
        else
          peer.send(
            0,
            'connection.close',
            refusal(530, "NOT_ALLOWED - number of channels opened for user 'a'"),
          )
      },
    })
    for (const _ of range(3)) {
      for (const at of range(6))
        mq.queue(`classic-${at}`)
          .send(1)
          .catch(() => {})
      await pause(5_000)
    }
    await run(mq.queue('payments', { replicated: true }).send(1, { timeoutMs: 500 }))
    expect(opened.size).toBe(2)
  })

  it('delays a message by only five seconds if it is its crash marker', async () => {
    const { mq, seen, run, pause } = start((queue) => queue.includes('.run.'))
    await run(mq.queue('q').consume(() => {}))
    seen.consumers.get('q')({ deliveryTag: 1, redelivered: true })
    await pause(5_500)
    expect(mq.status.consumers[0].handled).toBe(1)
  })

  it('costs a message no attempts if it is its retry queue', async () => {
    let isDown = true
    const { mq, seen, run, pause } = start((queue) => isDown && queue.includes('.retry.'))
    await run(mq.queue('q').consume(() => Promise.reject(new Error('busy'))))
    seen.consumers.get('q')({ deliveryTag: 1 })
    await pause(100)
    isDown = false
    seen.unanswered[0].refuse(
      404,
      "NOT_FOUND - failed to perform operation on queue 'q.retry.1000' due to timeout",
    )
    await pause(2_000)
    expect(mq.status.consumers).toMatchObject([{ retried: 1, dead: 0 }])
  })

  it("delays no other request if it is a requester's reply queue", async () => {
    const { mq, seen, run, pause } = start((queue) => queue === 'frozen')
    await run(mq.queue('q').consume(() => 'done', { prefetch: 10 }))
    for (const [at, replyTo] of ['frozen', 'frozen', 'frozen', 'healthy'].entries())
      seen.consumers.get('q')({ deliveryTag: at + 1, replyTo })
    await pause(2_500)
    expect(seen.published.at(-1).routingKey).toBe('healthy')
  })
})

it('new requests get a new reply queue after a reconnect, and the old one is deleted after its last request', async () => {
  const { mq, seen, pause, resetLinks } = start(() => false)
  const request = (timeoutMs) =>
    mq
      .queue('q')
      .request(1, { timeoutMs })
      .catch(() => undefined)
  void request(5_000)
  await pause(100)
  resetLinks()
  await pause(1_000)
  void request(30_000)
  await pause(1_000)
  const [before, after] = seen.published.map(({ replyTo }) => replyTo)
  expect(after).not.toBe(before)
  expect(seen.deleted).toEqual([])

  await pause(5_000)
  expect(seen.deleted).toEqual([before])
  expect(mq.status.consumers).toMatchObject([{ queue: after }])
})

describe('crash markers', () => {
  const deliver = ({ consumers }, count) => {
    for (const at of range(count))
      consumers.get('q')({ deliveryTag: at + 1, messageId: `m${at}`, redelivered: true })
  }

  it('share one channel', async () => {
    const { mq, seen, run, pause } = start(() => false)
    await run(mq.queue('q').consume(() => new Promise(() => {}), { concurrency: 30 }))
    deliver(seen, 30)
    await pause(1_000)
    expect(new Set(seen.published.map(({ routingKey }) => routingKey)).size).toBe(30)
    expect(seen.channels, 'declarations, consumer, markers and publisher').toBe(4)
  })

  it('are written although the refusal of another one closes that channel', async () => {
    const names = []
    const { mq, seen, run, pause } = start((queue) => queue.includes('.run.') && names.push(queue) <= 3)
    await run(mq.queue('q').consume(() => {}, { concurrency: 3 }))
    deliver(seen, 3)
    await pause(100)
    seen.unanswered[0].refuse(404, `NOT_FOUND - no queue '${names[0]}'`)
    await pause(100)
    expect(seen.published.map(({ routingKey }) => routingKey)).toEqual(names.slice(1, 3))
    expect(mq.status.consumers[0].handled).toBe(3)
  })
})

describe('the outcome of a rejected message', () => {
  it('is unknown if another queue may have its copy', async () => {
    const { client, run, until } = await virtualScene('partial')
    const mq = client()
    const full = mq.queue('full', { maxLength: 1, bindings: [{ exchange: 'amq.topic', routingKey: 'paid' }] })
    await run((await run(full.consume(() => {}))).close())
    await run(full.send('first'))
    const shipped = []
    await run(mq.topic('paid').subscribe('shipping', (order) => void shipped.push(order)))

    const unknown = { code: 'MQ_NOT_TAKEN', outcome: 'unknown' }
    await expect(run(mq.topic('paid').publish('event'))).rejects.toMatchObject(unknown)
    await expect(run(full.send('copy', { headers: { CC: ['paid:shipping'] } }))).rejects.toMatchObject(
      unknown,
    )
    await expect(run(full.send('alone'))).rejects.toMatchObject({ outcome: 'not-executed' })
    await until(() => shipped.length === 2)
  })

  it.each([
    [{}, 'unknown'],
    [{ replicated: true }, 'not-executed'],
    [{ maxLength: 1 }, 'unknown'],
    [{ replicated: true, maxLength: 1 }, 'not-executed'],
  ])('for a queue of RabbitMQ with %j is %s', async (options, outcome) => {
    const reject = (peer, channel) =>
      peer.send(channel, 'basic.nack', { deliveryTag: 1, multiple: false, requeue: false })
    const { mq, run } = start(() => false, { 'basic.publish': reject })
    await expect(run(mq.queue('q', options).send(1))).rejects.toMatchObject({ code: 'MQ_NOT_TAKEN', outcome })
  })

  it('is unknown if the broker closes the connection before the confirm', async () => {
    const close = (peer) => peer.send(0, 'connection.close', refusal(530, 'NOT_ALLOWED - too many channels'))
    const { mq, run } = start(() => false, { 'basic.publish': close })
    await expect(run(mq.queue('q').send(1))).rejects.toMatchObject({
      code: 'MQ_NOT_ALLOWED',
      outcome: 'unknown',
    })
  })
})

it('a connection that is lost refuses a new channel, which nothing would answer', async () => {
  const opening = vi.spyOn(BrokerLink.prototype, 'channel')
  onTestFinished(() => opening.mockRestore())
  const { mq, run, pause, resetLinks } = start(() => false)
  await run(mq.channel())
  const [link] = opening.mock.contexts
  resetLinks()
  await pause(100)

  const outcome = link.channel({}).catch(({ code }) => code)
  await pause(100)
  expect(await Promise.race([outcome, 'unanswered'])).toBe('MQ_CONNECTION_LOST')
})
