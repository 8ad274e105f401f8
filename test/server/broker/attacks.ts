import { ByteWriter } from '../../../src/platform/bytes/index.ts'
import { PROTOCOL_HEADER } from '../../../src/protocols/amqp/index.ts'
import { encodeMethod } from '../../protocols/amqp/arbitraries.ts'
import { type Channel, type Client, table } from './client.ts'

export interface Attack {
  /** The expected reply code. */
  readonly code: number
  /** RabbitMQ sends no reply code or another one, or accepts the input. */
  readonly isOurs?: boolean
  run(client: Client, channel: Channel): void
}

/** Protocol violations that a client can commit. */
export const ATTACKS: Readonly<Record<string, Attack>> = {
  'a frame that does not end at its declared length': {
    code: 501,
    run: (client) => client.write(Uint8Array.of(1, 0, 1, 0, 0, 0, 1, 9, 9)),
  },
  'a frame of a type that does not exist': {
    code: 501,
    run: (client) => client.write(Uint8Array.of(5, 0, 1, 0, 0, 0, 0, 0xce)),
  },
  'a frame that is larger than any may be': {
    code: 501,
    isOurs: true,
    run: (client) => client.write(frame(3, 1, new Uint8Array(131_072))),
  },
  'a second protocol header': { code: 501, run: (client) => client.write(PROTOCOL_HEADER) },
  'a method that does not exist': {
    code: 540,
    isOurs: true,
    run: (client) => client.write(frame(1, 1, [0, 60, 0, 99])),
  },
  'a method that only a broker sends': {
    code: 503,
    isOurs: true,
    run: (_client, channel) => channel.send('basic.deliver'),
  },
  'a method whose fields are missing': {
    code: 502,
    isOurs: true,
    run: (client) => client.write(frame(1, 1, [0, 50, 0, 10, 0, 0, 200])),
  },
  'a message without names': {
    code: 502,
    isOurs: true,
    run: (client) => client.write(frame(1, 1, [0, 60, 0, 40, 0, 0, 255])),
  },
  'a header that no message began': { code: 505, run: (client) => client.write(header(0)) },
  'a body that no header announced': { code: 505, run: (client) => client.write(frame(3, 1, [1])) },
  'a heartbeat on a channel': { code: 505, run: (client) => client.write(frame(8, 1, [])) },
  'a message on channel 0': { code: 505, run: (client) => client.write(header(0, 0)) },
  'a method inside a message': {
    code: 505,
    run(_client, channel) {
      channel.send('basic.publish')
      channel.send('basic.qos')
    },
  },
  'a body that is longer than announced': {
    code: 505,
    isOurs: true,
    run(client, channel) {
      channel.send('basic.publish')
      client.write(header(2))
      client.write(frame(3, 1, [1, 2, 3]))
    },
  },
  'a message of another class': { code: 505, run: begun([0, 50, 0, 0], 0, []) },
  'a message with a weight': { code: 505, run: begun([0, 60, 0, 1], 0, []) },
  'properties that are longer than their frame': {
    code: 502,
    isOurs: true,
    run: begun([0, 60, 0, 0], 0x80, [200, 65]),
  },
  'properties that are shorter than their frame': {
    code: 502,
    isOurs: true,
    run: begun([0, 60, 0, 0], 0x80, [1, 65, 66]),
  },
  'headers of a type that does not exist': {
    code: 502,
    isOurs: true,
    run: begun([0, 60, 0, 0], 0x20, [0, 0, 0, 3, 1, 65, 0]),
  },
  'headers that end before their last value': {
    code: 502,
    isOurs: true,
    run: begun([0, 60, 0, 0], 0x20, [0, 0, 0, 4, 1, 65, 0x49, 0]),
  },
  'headers nested without end': {
    code: 502,
    isOurs: true,
    run: (_client, channel) => channel.publish('', 'x', 'x', { headers: nested(500) }),
  },
  'arguments nested without end': {
    code: 502,
    isOurs: true,
    run: (_client, channel) => channel.send('queue.declare', { arguments: nested(500) }),
  },
  'a channel that was never opened': {
    code: 504,
    run: (client) =>
      client.write(
        encodeMethod(9, {
          name: 'basic.qos',
          fields: { prefetchSize: 0, prefetchCount: 1, global: false },
        }),
      ),
  },
  'more channels than were agreed on': {
    code: 530,
    isOurs: true,
    run: (client) => client.write(encodeMethod(60_000, { name: 'channel.open', fields: { outOfBand: '' } })),
  },
  'a second handshake': {
    code: 503,
    isOurs: true,
    run: (client) => client.control.send('connection.tune-ok', { frameMax: 4096 }),
  },
}

/** Starts a message with this class id and weight, property flags and properties. */
function begun(head: readonly number[], flags: number, properties: readonly number[]): Attack['run'] {
  return (client, channel) => {
    channel.send('basic.publish')
    client.write(frame(2, 1, [...head, 0, 0, 0, 0, 0, 0, 0, 0, flags, 0, ...properties]))
  }
}

function nested(depth: number): ReturnType<typeof table> {
  let value = table({})
  for (let at = 0; at < depth; at++) value = table({ d: value })
  return value
}

export function frame(type: number, channel: number, payload: ArrayLike<number>): Uint8Array {
  const writer = new ByteWriter()
  writer.uint8(type)
  writer.uint16(channel)
  writer.uint32(payload.length)
  writer.bytes(Uint8Array.from(payload))
  writer.uint8(0xce)
  return writer.take()
}

/** A header frame for a body of this size, without properties. */
export function header(bodyBytes: number, channel = 1): Uint8Array {
  const size = [24, 16, 8, 0].map((shift) => (bodyBytes >>> shift) & 0xff)
  return frame(2, channel, [0, 60, 0, 0, 0, 0, 0, 0, ...size, 0, 0])
}
