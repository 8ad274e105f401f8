import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { describe, expect, it } from 'vitest'
import type { MqClientOptions } from '../../src/mq/index.ts'
import type { MessageProperties, MethodName } from '../../src/protocols/amqp/index.ts'
import { type Script, type ScriptedPeer, scriptedBroker } from './scripted-broker.ts'
import { VirtualBroker } from './virtual-broker.ts'

setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc') as () => void

const OPTIONS: MqClientOptions = { sendTimeoutMs: 5_000, drainTimeoutMs: 1_000 }

interface Published {
  readonly peer: ScriptedPeer
  readonly channel: number
  readonly tag: number
  readonly properties: MessageProperties
}

/** A scripted broker, a client of it, and the methods that the client sent. */
class Fixture {
  readonly broker = new VirtualBroker('fixture')
  readonly sentMethods: string[] = []
  readonly mq
  /** Published messages, in order of arrival. */
  readonly published: Published[] = []

  constructor(script: Script, options: MqClientOptions = {}) {
    const received = (name: MethodName): Script => ({
      [name]: (peer: ScriptedPeer, channel: number, method: never) => {
        this.sentMethods.push(name)
        script[name]?.(peer, channel, method, {})
      },
    })
    const tags = new Map<string, number>()
    this.broker.listen(
      scriptedBroker({
        ...script,
        ...received('basic.ack'),
        ...received('basic.nack'),
        'basic.publish': (peer, channel, method, properties) => {
          this.sentMethods.push('basic.publish')
          const key = `${this.broker.network.links.length} ${channel}`
          const tag = (tags.get(key) ?? 0) + 1
          tags.set(key, tag)
          this.published.push({ peer, channel, tag, properties })
          script['basic.publish']?.(peer, channel, method, properties)
        },
      }),
    )
    this.mq = this.broker.client({ ...OPTIONS, ...options })
  }

  confirm(at: number, isAck = true): void {
    const { peer, channel, tag: deliveryTag } = this.published[at]!
    if (isAck) peer.send(channel, 'basic.ack', { deliveryTag, multiple: false })
    else peer.send(channel, 'basic.nack', { deliveryTag, multiple: false, requeue: false })
  }

  /** Advances virtual time until the condition holds. */
  async until(condition: () => boolean): Promise<void> {
    await this.broker.until(
      (async () => {
        while (!condition()) await this.broker.pause(1)
      })(),
    )
  }

  pass(ms: number): Promise<void> {
    return this.broker.until(this.broker.pause(ms))
  }
}

describe('published messages', () => {
  it('declare their queue once, through however many handles they are sent', async () => {
    let declared = 0
    const fixture = new Fixture({
      'queue.declare': (peer, channel) => {
        declared++
        peer.send(channel, 'queue.declare-ok', { queue: 'q', messageCount: 0, consumerCount: 0 })
      },
    })
    const sent = [5, 5, 5, 6].map((limit) =>
      fixture.mq.queue('q', { arguments: { 'x-max-length': limit } }).send('x'),
    )
    await fixture.until(() => fixture.published.length === sent.length)
    for (const at of sent.keys()) fixture.confirm(at)
    await fixture.broker.until(Promise.all(sent))
    expect(declared, 'and once with other arguments').toBe(2)
  })

  it('wait while the broker has blocked publishers', async () => {
    let control: ScriptedPeer | undefined
    const fixture = new Fixture({
      'confirm.select': (peer, channel) => {
        control = peer
        peer.send(0, 'connection.blocked', { reason: 'low on memory' })
        peer.send(channel, 'confirm.select-ok', {})
      },
    })
    const sent = fixture.mq.queue('q').send('x')
    await fixture.pass(1_000)
    expect(fixture.sentMethods).toEqual([])
    expect(fixture.mq.status).toMatchObject({
      state: 'blocked',
      problem: expect.stringContaining('low on memory'),
    })
    control!.send(0, 'connection.unblocked', {})
    await fixture.until(() => fixture.published.length === 1)
    fixture.confirm(0)
    await fixture.broker.until(sent)
  })

  it('are limited by maxUnconfirmedBytes in flight and by maxWaitingBytes in total', async () => {
    const fixture = new Fixture({}, { maxUnconfirmedBytes: 3_000, maxWaitingBytes: 6_000 })
    const queue = fixture.mq.queue<string>('q')
    const body = 'x'.repeat(400)
    const sends = Array.from({ length: 6 }, () => queue.send(body))
    await expect(queue.send(body)).rejects.toMatchObject({
      code: 'MQ_TOO_MUCH_WAITING',
      outcome: 'not-executed',
    })
    await fixture.pass(100)
    expect(fixture.published.length).toBe(3)
    fixture.confirm(1)
    await fixture.until(() => fixture.published.length === 4)
    for (const at of [0, 2, 3]) fixture.confirm(at)
    await fixture.until(() => fixture.published.length === 6)
    for (const at of [4, 5]) fixture.confirm(at)
    await fixture.broker.until(Promise.all(sends))
    expect(fixture.mq.status.sending).toMatchObject({ messages: 0, bytes: 0, confirmed: 6 })
  })

  it('time out with an outcome that says whether they were sent', async () => {
    const fixture = new Fixture({}, { maxUnconfirmedBytes: 1 })
    const queue = fixture.mq.queue<string>('q')
    const [gone, here] = [queue.send('x', { timeoutMs: 300 }), queue.send('y', { timeoutMs: 200 })]
    const abort = new AbortController()
    const unwanted = queue.send('z', { signal: abort.signal })
    await fixture.pass(100)
    abort.abort(new Error('changed my mind'))
    await expect(unwanted).rejects.toThrow('changed my mind')
    const outcomes = fixture.broker.until(Promise.allSettled([gone, here]))
    expect(await outcomes).toMatchObject([
      { reason: { code: 'MQ_UNCONFIRMED', outcome: 'unknown' } },
      { reason: { code: 'MQ_UNCONFIRMED', outcome: 'not-executed' } },
    ])
    expect(fixture.broker.server.time.nowMs).toBeLessThan(400)
  })

  it('are released from memory when they time out while the broker is unreachable', async () => {
    const broker = new VirtualBroker('away')
    const mq = broker.client({ sendTimeoutMs: 100 })
    // The body is copied, so the signal stands for the message that holds it.
    const signals: WeakRef<AbortSignal>[] = []
    const sends = Array.from({ length: 20 }, () => {
      const { signal } = new AbortController()
      signals.push(new WeakRef(signal))
      return mq.queue('q').send('x', { signal })
    })
    const outcomes = await broker.until(Promise.allSettled(sends))
    expect(outcomes.every(({ status }) => status === 'rejected')).toBe(true)
    outcomes.length = 0
    await broker.until(broker.pause(10))
    collectGarbage()
    expect(signals.filter((signal) => signal.deref() !== undefined).length).toBeLessThan(3)
    await broker.until(mq.close())
  })

  it('fail when close() reaches the drain timeout', async () => {
    const fixture = new Fixture({})
    const sent = fixture.mq.queue('q').send('x')
    await fixture.until(() => fixture.published.length === 1)
    const closed = fixture.mq.close()
    await expect(fixture.broker.until(sent)).rejects.toMatchObject({ code: 'MQ_CLOSED', outcome: 'unknown' })
    await fixture.broker.until(closed)
    expect(fixture.broker.server.time.nowMs).toBeLessThan(1_500)
  })

  it('are resent and flagged after a lost connection', async () => {
    const fixture: Fixture = new Fixture({
      'basic.publish': ({ connection }) => {
        if (fixture.published.length === 1) connection.destroy()
        else fixture.confirm(1)
      },
    })
    await fixture.broker.until(fixture.mq.queue('q').send('x', { messageId: 'm-1' }))
    const marks = fixture.published.map(({ properties }) => properties.headers?.get('fenbu-resent'))
    expect(marks).toEqual([undefined, true])
    expect(fixture.published.map(({ properties }) => properties.messageId)).toEqual(['m-1', 'm-1'])
  })

  it.each(['channel', 'connection'] as const)(
    'that make the broker close the %s are identified, and the others arrive',
    async (what) => {
      const refusal = { replyCode: 502, replyText: 'unreadable', classId: 60, methodId: 40 }
      const names: string[] = []
      const fixture: Fixture = new Fixture({
        'basic.publish': (peer, channel, { fields }) => {
          const { routingKey } = fields as { routingKey: string }
          names.push(routingKey)
          if (routingKey === 'poison') peer.send(what === 'channel' ? channel : 0, `${what}.close`, refusal)
          else if (names.includes('poison')) fixture.confirm(fixture.published.length - 1)
        },
      })
      const sends = ['a', 'b', 'poison', 'c'].map((name) => fixture.mq.queue<string>(name).send(name))
      const outcomes = await fixture.broker.until(Promise.allSettled(sends))
      expect(outcomes.map(({ status }) => status)).toEqual([
        'fulfilled',
        'fulfilled',
        'rejected',
        'fulfilled',
      ])
      expect(outcomes[2]).toMatchObject({ reason: { code: 'MQ_SYNTAX_ERROR' } })
      expect(names.filter((name) => name === 'poison').length).toBe(2)
    },
  )

  it('whose headers exceed a frame are refused before sending', async () => {
    const fixture = new Fixture({ 'basic.publish': () => fixture.confirm(0) })
    const queue = fixture.mq.queue('q')
    const sends = [queue.send('x', { headers: { long: 'x'.repeat(200_000) } }), queue.send('y')]
    expect(await fixture.broker.until(Promise.allSettled(sends))).toMatchObject([
      { reason: { code: 'MQ_BODY_INVALID', outcome: 'not-executed' } },
      { status: 'fulfilled' },
    ])
  })
})

describe('delivered messages', () => {
  const deliver = (peer: ScriptedPeer, channel: number): void => {
    peer.send(channel, 'basic.consume-ok', { consumerTag: 'fenbu' })
    peer.deliver(channel, { deliveryTag: 1, messageId: 'm-1' })
  }

  it('are acknowledged when their retry copy is confirmed, not before', async () => {
    const fixture = new Fixture({ 'basic.consume': deliver })
    await fixture.broker.until(
      fixture.mq.queue('q').consume(() => {
        throw new Error('not yet')
      }),
    )
    await fixture.until(() => fixture.published.length === 1)
    await fixture.pass(1_000)
    expect(fixture.sentMethods).toEqual(['basic.publish'])
    fixture.confirm(0)
    await fixture.until(() => fixture.sentMethods.length === 2)
    expect(fixture.sentMethods).toEqual(['basic.publish', 'basic.ack'])
  })

  it('stay unacknowledged while no copy can be published, which is tried again with backoff', async () => {
    const fixture: Fixture = new Fixture({
      'basic.consume': (peer, channel) => {
        if (fixture.published.length === 0) deliver(peer, channel)
        else peer.send(channel, 'basic.consume-ok', { consumerTag: 'fenbu-1' })
      },
      'basic.publish': () => fixture.confirm(fixture.published.length - 1, false),
    })
    await fixture.broker.until(
      fixture.mq.queue('q').consume(() => {
        throw new Error('not yet')
      }),
    )
    await fixture.pass(500)
    expect(fixture.sentMethods, 'the retry, then the dead letter').toEqual(['basic.publish', 'basic.publish'])
    await fixture.pass(10_000)
    expect(fixture.sentMethods, 'again after 1, 3 and 7 s').toEqual(Array(8).fill('basic.publish'))
    expect(fixture.mq.status.consumers[0]!.problem).toContain('cannot be retried or dead-lettered')
  })

  it('are dead-lettered if their properties cannot be decoded, and the connection stays', async () => {
    const fixture = new Fixture({
      'basic.consume': (peer, channel) => {
        peer.send(channel, 'basic.consume-ok', { consumerTag: 'fenbu' })
        const fields = {
          consumerTag: 'fenbu',
          exchange: '',
          routingKey: 'q',
          deliveryTag: 1,
          redelivered: false,
        }
        peer.send(channel, 'basic.deliver', fields)
        // A content header whose correlation id is the byte 0xff.
        peer.raw(2, 0, channel, 0, 0, 0, 16, 0, 60, 0, 0, ...Array(8).fill(0), 0x04, 0, 1, 0xff, 0xce)
      },
      'basic.publish': () => fixture.confirm(0),
    })
    const dead: unknown[] = []
    await fixture.broker.until(
      fixture.mq.queue('q').consume(() => {}, { onDead: (error) => void dead.push(error) }),
    )
    await fixture.pass(100)
    expect(dead).toMatchObject([{ code: 'MQ_MESSAGE_REFUSED' }])
    expect(fixture.sentMethods).toEqual(['basic.publish', 'basic.ack'])
    expect([...(fixture.published[0]!.properties.headers!.get('fenbu-properties') as Uint8Array)]).toEqual([
      4, 0, 1, 0xff,
    ])
  })

  it('get few crash markers when a restarted broker flags its whole backlog as redelivered', async () => {
    const fixture: Fixture = new Fixture({
      'basic.consume': (peer, channel) => {
        peer.send(channel, 'basic.consume-ok', { consumerTag: 'fenbu' })
        for (let deliveryTag = 1; deliveryTag <= 200; deliveryTag++)
          peer.deliver(channel, { deliveryTag, messageId: `m-${deliveryTag}`, redelivered: true })
      },
      'basic.publish': () => fixture.confirm(fixture.published.length - 1),
    })
    await fixture.broker.until(fixture.mq.queue('q').consume(() => {}, { prefetch: 200 }))
    await fixture.until(() => fixture.mq.status.consumers[0]!.handled === 200)
    expect(fixture.published.length).toBe(17)
  })

  it('are not handled again if only their acknowledgement was lost', async () => {
    let [handled, consumers] = [0, 0]
    const fixture: Fixture = new Fixture({
      'basic.consume': (peer, channel) => {
        peer.send(channel, 'basic.consume-ok', { consumerTag: 'fenbu' })
        peer.deliver(channel, { deliveryTag: 1, messageId: 'm-1', redelivered: ++consumers > 1 })
      },
    })
    await fixture.broker.until(
      fixture.mq.queue('q').consume(async () => {
        fixture.broker.network.links.at(-1)!.reset()
        await fixture.broker.pause(300)
        handled++
      }),
    )
    await fixture.until(() => fixture.sentMethods.includes('basic.ack'))
    expect([handled, consumers]).toEqual([1, 2])
  })
})

describe('a cluster without a quorum', () => {
  it('is reported with the reason of the remaining member, although the others refuse connections', async () => {
    const broker = new VirtualBroker('quorum')
    const close = { replyCode: 320, replyText: 'no quorum', classId: 0, methodId: 0 }
    broker.listen(
      scriptedBroker({ 'connection.start-ok': (peer) => peer.send(0, 'connection.close', close) }),
    )
    const queue = broker.client({}, ',down-1,down-2').queue('q')
    const sends = [3_000, 5_000, 8_000, 13_000].map((timeoutMs) =>
      queue.send(1, { timeoutMs }).catch((error) => error.message),
    )
    for (const message of await broker.until(Promise.all(sends))) expect(message).toContain('no quorum')
  })
})

describe('the parameters of a URL', () => {
  it.each([
    ['', {}, { heartbeat: 10, channelMax: 2047, frameMax: 131_072 }],
    ['?heartbeat=30&channel_max=9&frame_max=8192', {}, { heartbeat: 30, channelMax: 9, frameMax: 8192 }],
    ['/?channelMax=9&frameMax=0x2000&locale=en_US', {}, { channelMax: 9, frameMax: 8192 }],
    ['?heartbeat=30', { heartbeatSeconds: 5 }, { heartbeat: 5 }],
  ])('%j with the options %j are negotiated', async (query, options, expected) => {
    const broker = new VirtualBroker('url')
    const tuned: unknown[] = []
    broker.listen(
      scriptedBroker({ 'connection.tune-ok': (_peer, _channel, { fields }) => void tuned.push(fields) }),
    )
    await broker.until(broker.client(options, query).ready())
    expect(tuned).toMatchObject([expected])
  })

  it('limit the time to connect', async () => {
    const broker = new VirtualBroker('url')
    broker.listen(scriptedBroker({ hello: () => {} }))
    const ready = broker.client({}, '?connection_timeout=200').ready({ timeoutMs: 1_000 })
    await expect(broker.until(ready)).rejects.toMatchObject({
      cause: { message: expect.stringContaining('200 ms') },
    })
  })
})
