import { writeHeader } from '../../src/mq/connection/content.ts'
import type { Connection, Service } from '../../src/platform/host/index.ts'
import {
  type AnyMethod,
  channelOf,
  EMPTY_TABLE,
  FRAME_BYTES_MAX,
  FRAME_TYPE,
  frameBytes,
  type MessageProperties,
  type MethodFields,
  type MethodName,
  PROTOCOL_HEADER,
  readMethod,
  readProperties,
  writeMethod,
} from '../../src/protocols/amqp/index.ts'

/** The scripted broker's end of one connection. */
export class ScriptedPeer {
  readonly connection: Connection

  constructor(connection: Connection) {
    this.connection = connection
  }

  send<Name extends MethodName>(channel: number, name: Name, fields: MethodFields<Name>): void {
    writeMethod(this.connection.writer, channel, name, fields)
  }

  /** A message without a body. */
  deliver(
    channel: number,
    given: { deliveryTag: number; messageId?: string; redelivered?: boolean; replyTo?: string },
  ): void {
    const { messageId = '', redelivered = false, deliveryTag, ...properties } = given
    const fields = { consumerTag: 'fenbu', exchange: '', routingKey: 'q', deliveryTag, redelivered }
    this.send(channel, 'basic.deliver', fields)
    writeHeader(this.connection.writer, channel, { messageId, ...properties }, 0, FRAME_BYTES_MAX)
  }

  raw(...bytes: number[]): void {
    this.connection.writer.bytes(Uint8Array.from(bytes))
  }
}

type Answer = (peer: ScriptedPeer, channel: number, method: AnyMethod, properties: MessageProperties) => void

/** The response to each method of a client; `hello` responds to the protocol header. */
export type Script = { readonly [Name in MethodName | 'hello']?: Answer }

const text = new TextEncoder()
/** In a header frame: behind its head, the class and the length of the body. */
const PROPERTIES_AT = 19

/** Responses of an empty broker that accepts everything. */
const DEFAULT_SCRIPT: Script = {
  hello: (peer) =>
    peer.send(0, 'connection.start', {
      versionMajor: 0,
      versionMinor: 9,
      serverProperties: EMPTY_TABLE,
      mechanisms: text.encode('PLAIN'),
      locales: text.encode('en_US'),
    }),
  'connection.start-ok': (peer) =>
    peer.send(0, 'connection.tune', { channelMax: 0, frameMax: 0, heartbeat: 0 }),
  'connection.open': (peer) => {
    peer.connection.established(0)
    peer.send(0, 'connection.open-ok', { knownHosts: '' })
  },
  'connection.close': (peer) => {
    peer.send(0, 'connection.close-ok', {})
    peer.connection.end()
  },
  'channel.open': (peer, channel) => peer.send(channel, 'channel.open-ok', { channelId: new Uint8Array() }),
  'channel.close': (peer, channel) => peer.send(channel, 'channel.close-ok', {}),
  'confirm.select': (peer, channel) => peer.send(channel, 'confirm.select-ok', {}),
  'queue.declare': (peer, channel) =>
    peer.send(channel, 'queue.declare-ok', { queue: 'q', messageCount: 0, consumerCount: 0 }),
  'queue.delete': (peer, channel) => peer.send(channel, 'queue.delete-ok', { messageCount: 0 }),
  'basic.get': (peer, channel) => peer.send(channel, 'basic.get-empty', { clusterId: '' }),
  'basic.qos': (peer, channel) => peer.send(channel, 'basic.qos-ok', {}),
  'basic.consume': (peer, channel) => peer.send(channel, 'basic.consume-ok', { consumerTag: 'fenbu' }),
  'basic.cancel': (peer, channel) => peer.send(channel, 'basic.cancel-ok', { consumerTag: 'fenbu' }),
}

/** A broker that follows the script, and uses the default responses otherwise. */
export function scriptedBroker(script: Script): Service {
  const answers: Script = { ...DEFAULT_SCRIPT, ...script }
  return {
    protocol: { name: 'scripted amqp', frameLength: frameBytes },
    accept: (connection) => {
      const peer = new ScriptedPeer(connection)
      let published: AnyMethod
      return {
        frame(bytes, start, end) {
          const [type, channel] = [bytes[start], channelOf(bytes, start)]
          if (type === PROTOCOL_HEADER[0]) answers.hello?.(peer, 0, undefined as never, {})
          else if (type === FRAME_TYPE.METHOD) {
            const method = readMethod(bytes, start, end)
            if (method.name === 'basic.publish') published = method
            else answers[method.name]?.(peer, channel, method, {})
          } else if (type === FRAME_TYPE.HEADER) {
            const properties = readProperties(bytes, start + PROPERTIES_AT, end - 1)
            answers['basic.publish']?.(peer, channel, published, properties)
          }
        },
        closed() {},
      }
    },
  }
}
