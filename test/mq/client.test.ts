import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { describe, expect, it } from 'vitest'
import type { MessageProperties, MethodName } from '../../src/mq/core/index.ts'
import { jsonCodec, type MqClientOptions } from '../../src/mq/index.ts'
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

/** A broker of the test's making, a client of it, and what the client said. */
class Stage {
  readonly broker = new VirtualBroker('stage')
  readonly said: string[] = []
  readonly mq
  /** Of each message, in the order in which they came. */
  readonly published: Published[] = []

  constructor(script: Script, options: MqClientOptions = {}) {
    const heard = (name: MethodName): Script => ({
      [name]: (peer: ScriptedPeer, channel: number, method: never) => {
        this.said.push(name)
        script[name]?.(peer, channel, method, {})
      },
    })
    const tags = new Map<string, number>()
    this.broker.listen(
      scriptedBroker({
        ...script,
        ...heard('basic.ack'),
        ...heard('basic.nack'),
        'basic.publish': (peer, channel, method, properties) => {
          this.said.push('basic.publish')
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

  confirm(at: number, isTaken = true): void {
    const { peer, channel, tag: deliveryTag } = this.published[at]!
    if (isTaken) peer.send(channel, 'basic.ack', { deliveryTag, multiple: false })
    else peer.send(channel, 'basic.nack', { deliveryTag, multiple: false, requeue: false })
  }

  /** Lets time pass until it is so. */
  async until(isSo: () => boolean): Promise<void> {
    await this.broker.until(
      (async () => {
        while (!isSo()) await this.broker.pause(1)
      })(),
    )
  }

  pass(ms: number): Promise<void> {
    return this.broker.until(this.broker.pause(ms))
  }
}

describe('messages on their way to the broker', () => {
  it('declare their queue once, through however many handles they are sent', async () => {
    let declared = 0
    const stage = new Stage({
      'queue.declare': (peer, channel) => {
        declared++
        peer.send(channel, 'queue.declare-ok', { queue: 'q', messageCount: 0, consumerCount: 0 })
      },
    })
    const sent = [5, 5, 5, 6].map((limit) =>
      stage.mq.queue('q', { arguments: { 'x-max-length': limit } }).send('x'),
    )
    await stage.until(() => stage.published.length === sent.length)
    for (const at of sent.keys()) stage.confirm(at)
    await stage.broker.until(Promise.all(sent))
    expect(declared, 'and once with other arguments').toBe(2)
  })

  it('wait while the broker takes none', async () => {
    let control: ScriptedPeer | undefined
    const stage = new Stage({
      'confirm.select': (peer, channel) => {
        control = peer
        peer.send(0, 'connection.blocked', { reason: 'low on memory' })
        peer.send(channel, 'confirm.select-ok', {})
      },
    })
    const sent = stage.mq.queue('q').send('x')
    await stage.pass(1_000)
    expect(stage.said).toEqual([])
    expect(stage.mq.status).toMatchObject({
      state: 'blocked',
      problem: expect.stringContaining('low on memory'),
    })
    control!.send(0, 'connection.unblocked', {})
    await stage.until(() => stage.published.length === 1)
    stage.confirm(0)
    await stage.broker.until(sent)
  })

  it('are no more than may be unconfirmed; the others wait, and one too many is refused', async () => {
    const stage = new Stage({}, { maxUnconfirmedBytes: 3_000, maxWaitingBytes: 6_000 })
    const queue = stage.mq.queue<string>('q')
    const body = 'x'.repeat(400)
    const sends = Array.from({ length: 6 }, () => queue.send(body))
    await expect(queue.send(body)).rejects.toMatchObject({
      code: 'MQ_TOO_MUCH_WAITING',
      outcome: 'not-executed',
    })
    await stage.pass(100)
    expect(stage.published.length).toBe(3)
    stage.confirm(1)
    await stage.until(() => stage.published.length === 4)
    for (const at of [0, 2, 3]) stage.confirm(at)
    await stage.until(() => stage.published.length === 6)
    for (const at of [4, 5]) stage.confirm(at)
    await stage.broker.until(Promise.all(sends))
    expect(stage.mq.status.sending).toMatchObject({ messages: 0, bytes: 0, confirmed: 6 })
  })

  it('are given up when their time is over, and it is said whether they left', async () => {
    const stage = new Stage({}, { maxUnconfirmedBytes: 1 })
    const queue = stage.mq.queue<string>('q')
    const [gone, here] = [queue.send('x', { timeoutMs: 300 }), queue.send('y', { timeoutMs: 200 })]
    const abort = new AbortController()
    const unwanted = queue.send('z', { signal: abort.signal })
    await stage.pass(100)
    abort.abort(new Error('changed my mind'))
    await expect(unwanted).rejects.toThrow('changed my mind')
    const outcomes = stage.broker.until(Promise.allSettled([gone, here]))
    expect(await outcomes).toMatchObject([
      { reason: { code: 'MQ_UNCONFIRMED', outcome: 'unknown' } },
      { reason: { code: 'MQ_UNCONFIRMED', outcome: 'not-executed' } },
    ])
    expect(stage.broker.server.time.nowMs).toBeLessThan(400)
  })

  it('are let go when their time is over, while the broker is away', async () => {
    const broker = new VirtualBroker('away')
    const mq = broker.client({ sendTimeoutMs: 100 })
    const bodies: WeakRef<Uint8Array>[] = []
    const codec = {
      ...jsonCodec,
      encode: () => {
        const body = new Uint8Array(1_000)
        bodies.push(new WeakRef(body))
        return body
      },
    }
    const sends = Array.from({ length: 20 }, () => mq.queue('q', { codec }).send('x'))
    const outcomes = await broker.until(Promise.allSettled(sends))
    expect(outcomes.every(({ status }) => status === 'rejected')).toBe(true)
    outcomes.length = 0
    await broker.until(broker.pause(10))
    collectGarbage()
    expect(bodies.filter((body) => body.deref() !== undefined).length).toBeLessThan(3)
    await broker.until(mq.close())
  })

  it('are given up by a client that is closed and has waited long enough', async () => {
    const stage = new Stage({})
    const sent = stage.mq.queue('q').send('x')
    await stage.until(() => stage.published.length === 1)
    const closed = stage.mq.close()
    await expect(stage.broker.until(sent)).rejects.toMatchObject({ code: 'MQ_CLOSED', outcome: 'unknown' })
    await stage.broker.until(closed)
    expect(stage.broker.server.time.nowMs).toBeLessThan(1_500)
  })

  it('are sent again when their connection broke, and the copy says so', async () => {
    const stage: Stage = new Stage({
      'basic.publish': ({ connection }) => {
        if (stage.published.length === 1) connection.destroy()
        else stage.confirm(1)
      },
    })
    await stage.broker.until(stage.mq.queue('q').send('x', { messageId: 'm-1' }))
    const marks = stage.published.map(({ properties }) => properties.headers?.get('fenbu-resent'))
    expect(marks).toEqual([undefined, true])
    expect(stage.published.map(({ properties }) => properties.messageId)).toEqual(['m-1', 'm-1'])
  })

  it.each(['channel', 'connection'] as const)(
    'that the broker closes the %s for are found, and the others arrive',
    async (what) => {
      const refusal = { replyCode: 502, replyText: 'unreadable', classId: 60, methodId: 40 }
      const names: string[] = []
      const stage: Stage = new Stage({
        'basic.publish': (peer, channel, { fields }) => {
          const { routingKey } = fields as { routingKey: string }
          names.push(routingKey)
          if (routingKey === 'poison') peer.send(what === 'channel' ? channel : 0, `${what}.close`, refusal)
          else if (names.includes('poison')) stage.confirm(stage.published.length - 1)
        },
      })
      const sends = ['a', 'b', 'poison', 'c'].map((name) => stage.mq.queue<string>(name).send(name))
      const outcomes = await stage.broker.until(Promise.allSettled(sends))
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

  it('whose headers fit into no frame are refused before they leave', async () => {
    const stage = new Stage({ 'basic.publish': () => stage.confirm(0) })
    const queue = stage.mq.queue('q')
    const sends = [queue.send('x', { headers: { long: 'x'.repeat(200_000) } }), queue.send('y')]
    expect(await stage.broker.until(Promise.allSettled(sends))).toMatchObject([
      { reason: { code: 'MQ_BODY_INVALID', outcome: 'not-executed' } },
      { status: 'fulfilled' },
    ])
  })
})

describe('messages that come from the broker', () => {
  const deliver = (peer: ScriptedPeer, channel: number): void => {
    peer.send(channel, 'basic.consume-ok', { consumerTag: 'fenbu' })
    peer.deliver(channel, { deliveryTag: 1, messageId: 'm-1' })
  }

  it('are acknowledged when the copy for their next attempt is safe, not before', async () => {
    const stage = new Stage({ 'basic.consume': deliver })
    await stage.broker.until(
      stage.mq.queue('q').consume(() => {
        throw new Error('not yet')
      }),
    )
    await stage.until(() => stage.published.length === 1)
    await stage.pass(1_000)
    expect(stage.said).toEqual(['basic.publish'])
    stage.confirm(0)
    await stage.until(() => stage.said.length === 2)
    expect(stage.said).toEqual(['basic.publish', 'basic.ack'])
  })

  it('stay unacknowledged while no copy can be published, which is tried again with backoff', async () => {
    const stage: Stage = new Stage({
      'basic.consume': (peer, channel) => {
        if (stage.published.length === 0) deliver(peer, channel)
        else peer.send(channel, 'basic.consume-ok', { consumerTag: 'fenbu-1' })
      },
      'basic.publish': () => stage.confirm(stage.published.length - 1, false),
    })
    await stage.broker.until(
      stage.mq.queue('q').consume(() => {
        throw new Error('not yet')
      }),
    )
    await stage.pass(500)
    expect(stage.said, 'the retry, then the dead letter').toEqual(['basic.publish', 'basic.publish'])
    await stage.pass(10_000)
    expect(stage.said, 'again after 1, 3 and 7 s').toEqual(Array(8).fill('basic.publish'))
    expect(stage.mq.status.consumers[0]!.problem).toContain('cannot be retried or dead-lettered')
  })

  it('are dead-lettered if their properties cannot be decoded, and the connection stays', async () => {
    const stage = new Stage({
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
      'basic.publish': () => stage.confirm(0),
    })
    const dead: unknown[] = []
    await stage.broker.until(
      stage.mq.queue('q').consume(() => {}, { onDead: (error) => void dead.push(error) }),
    )
    await stage.pass(100)
    expect(dead).toMatchObject([{ code: 'MQ_MESSAGE_REFUSED' }])
    expect(stage.said).toEqual(['basic.publish', 'basic.ack'])
    expect([...(stage.published[0]!.properties.headers!.get('fenbu-properties') as Uint8Array)]).toEqual([
      4, 0, 1, 0xff,
    ])
  })

  it('get few crash markers when a restarted broker flags its whole backlog as redelivered', async () => {
    const stage: Stage = new Stage({
      'basic.consume': (peer, channel) => {
        peer.send(channel, 'basic.consume-ok', { consumerTag: 'fenbu' })
        for (let deliveryTag = 1; deliveryTag <= 200; deliveryTag++)
          peer.deliver(channel, { deliveryTag, messageId: `m-${deliveryTag}`, redelivered: true })
      },
      'basic.publish': () => stage.confirm(stage.published.length - 1),
    })
    await stage.broker.until(stage.mq.queue('q').consume(() => {}, { prefetch: 200 }))
    await stage.until(() => stage.mq.status.consumers[0]!.handled === 200)
    expect(stage.published.length).toBe(17)
  })

  it('are not handled again if only their acknowledgement was lost', async () => {
    let [handled, consumers] = [0, 0]
    const stage: Stage = new Stage({
      'basic.consume': (peer, channel) => {
        peer.send(channel, 'basic.consume-ok', { consumerTag: 'fenbu' })
        peer.deliver(channel, { deliveryTag: 1, messageId: 'm-1', redelivered: ++consumers > 1 })
      },
    })
    await stage.broker.until(
      stage.mq.queue('q').consume(async () => {
        stage.broker.network.links.at(-1)!.reset()
        await stage.broker.pause(300)
        handled++
      }),
    )
    await stage.until(() => stage.said.includes('basic.ack'))
    expect([handled, consumers]).toEqual([1, 2])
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
