import { describe, expect, it } from 'vitest'
import type { MqClientOptions } from '../../src/mq/index.ts'
import { FRAME_END, FRAME_TYPE, type MethodFields } from '../../src/protocols/amqp/index.ts'
import { type Script, type ScriptedPeer, scriptedBroker } from './scripted-broker.ts'
import { VirtualBroker } from './virtual-broker.ts'

const SOON: MqClientOptions = { sendTimeoutMs: 1_000, drainTimeoutMs: 100 }
const DELIVER: MethodFields<'basic.deliver'> = {
  consumerTag: 'fenbu',
  deliveryTag: 1,
  redelivered: false,
  exchange: '',
  routingKey: 'q',
}
/** A content header frame; `length` is the body size as big-endian bytes. */
const header = (channel: number, ...length: number[]): number[] => [
  ...[FRAME_TYPE.HEADER, 0, channel, 0, 0, 0, 14, 0, 60, 0, 0],
  ...[...Array(8 - length.length).fill(0), ...length, 0, 0, FRAME_END],
]
const deliver = (peer: ScriptedPeer, channel: number): void => {
  peer.send(channel, 'basic.deliver', DELIVER)
  peer.raw(...header(channel))
}

describe('a misbehaving broker', () => {
  it.each<[string, Script, RegExp]>([
    [
      'speaks another protocol',
      { hello: (peer) => peer.raw(...Buffer.from('HTTP/1.1 400\r\n\r\n')) },
      /unknown frame type/,
    ],
    [
      'speaks another version',
      { hello: (peer) => peer.raw(...Buffer.from('AMQP\0\x01\0\0')) },
      /another version/,
    ],
    ['never answers', { hello: () => {} }, /within/],
    [
      'wants tiny frames',
      {
        'connection.start-ok': (peer) =>
          peer.send(0, 'connection.tune', { channelMax: 0, frameMax: 8, heartbeat: 0 }),
      },
      /frames of 8 bytes/,
    ],
    [
      'sends an unexpected method',
      {
        'connection.open': (peer) =>
          peer.send(0, 'connection.tune', { channelMax: 0, frameMax: 0, heartbeat: 0 }),
      },
      /expected connection\.open-ok/,
    ],
    [
      'confirms what was never sent',
      {
        'basic.publish': (peer, channel) =>
          peer.send(channel, 'basic.ack', { deliveryTag: 9, multiple: true }),
      },
      /confirm of message 9/,
    ],
    [
      'uses channels that are not open',
      { 'basic.publish': (peer) => peer.send(9, 'basic.ack', { deliveryTag: 1, multiple: false }) },
      /channel 9, which is not open/,
    ],
    [
      'ends a frame in the wrong place',
      { 'basic.publish': (peer) => peer.raw(FRAME_TYPE.HEARTBEAT, 0, 0, 0, 0, 0, 0, 0) },
      /does not end/,
    ],
  ])('that %s loses the connection, and the sender gets the cause', async (_what, script, why) => {
    const broker = new VirtualBroker('hostile')
    broker.listen(scriptedBroker(script))
    const mq = broker.client({ ...SOON, sendTimeoutMs: 8_000 })
    const sent = mq.queue('q').send('x')
    sent.catch(() => undefined)
    await expect(broker.until(sent)).rejects.toMatchObject({
      code: 'MQ_UNCONFIRMED',
      cause: { message: expect.stringMatching(why) },
    })
    expect(broker.network.links.length).toBeLessThan(60)
    await broker.until(mq.close())
  })

  it.each<[string, (peer: ScriptedPeer, channel: number) => void]>([
    [
      'announces a message that fills the memory',
      (peer, channel) => {
        peer.send(channel, 'basic.deliver', DELIVER)
        peer.raw(...header(channel, 0x40, 0, 0, 0, 0))
      },
    ],
    [
      'exceeds the prefetch limit',
      (peer, channel) => {
        for (let i = 0; i < 5; i++) deliver(peer, channel)
      },
    ],
    [
      'sends a body that is longer than announced',
      (peer, channel) => {
        peer.send(channel, 'basic.deliver', DELIVER)
        peer.raw(...header(channel, 1))
        peer.raw(FRAME_TYPE.BODY, 0, channel, 0, 0, 0, 2, 1, 2, FRAME_END)
      },
    ],
    [
      'puts a method into a message',
      (peer, channel) => {
        peer.send(channel, 'basic.deliver', DELIVER)
        peer.send(channel, 'basic.qos-ok', {})
      },
    ],
  ])('that %s loses the connection, and the consumer recovers', async (_what, attack) => {
    let consumers = 0
    const broker = new VirtualBroker('hostile')
    const script: Script = {
      'basic.consume': (peer, channel) => {
        peer.send(channel, 'basic.consume-ok', { consumerTag: 'fenbu' })
        if (++consumers === 1) attack(peer, channel)
        else deliver(peer, channel)
      },
    }
    broker.listen(scriptedBroker(script))
    const mq = broker.client(SOON)
    const consumed = mq.queue('q').consume(async () => {
      if (consumers === 1) await broker.pause(60_000)
    })
    await broker.until(consumed)
    await broker.until(
      (async () => {
        while (consumers < 2) await broker.pause(10)
      })(),
    )
    expect(broker.server.time.nowMs).toBeLessThan(5_000)
    await broker.until(mq.close())
    expect(broker.network.links.length).toBeLessThan(5)
  })
})
