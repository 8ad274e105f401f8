import { onTestFinished } from 'vitest'
import { ByteWriter } from '../../../src/platform/bytes/index.ts'
import {
  EMPTY_TABLE,
  type MethodFields,
  type MethodName,
  PROTOCOL_HEADER,
  writeMethod,
} from '../../../src/protocols/amqp/index.ts'
import { hostilePeers } from '../../platform/host/hostile-suite.ts'
import { Client } from './client.ts'
import { startEmbeddedBroker } from './embedded-broker.ts'

hostilePeers({
  name: 'amqp',
  async listen(limits) {
    const broker = await startEmbeddedBroker({ listener: limits })
    onTestFinished(() => broker.stop())
    return {
      listener: broker.listener,
      async honest() {
        const client = await Client.open(broker.port)
        onTestFinished(() => client.close())
        const channel = await client.channel()
        const { queue } = await channel.call('queue.declare', { exclusive: true })
        return {
          async roundTrip() {
            channel.publish('', queue, 'x')
            if ((await channel.get(queue))?.body !== 'x') throw new Error('the message is gone')
          },
        }
      },
    }
  },
  handshake: Buffer.concat([
    PROTOCOL_HEADER,
    frame('connection.start-ok', {
      clientProperties: EMPTY_TABLE,
      mechanism: 'PLAIN',
      response: new TextEncoder().encode('\0guest\0guest'),
      locale: 'en_US',
    }),
    frame('connection.tune-ok', { channelMax: 100, frameMax: 4096, heartbeat: 0 }),
    frame('connection.open', { virtualHost: '/', capabilities: '', insist: false }),
  ]),
  frame: frame('connection.update-secret', { newSecret: new Uint8Array(0), reason: '' }),
  replyBytes: 12,
  head(bytes) {
    const writer = new ByteWriter()
    writer.uint8(3)
    writer.uint16(1)
    writer.uint32(bytes - 8)
    return writer.take()
  },
  nonsense: Uint8Array.of(0xff, 0, 1, 0, 0, 0, 0),
  codes: { huge: 'MQ_FRAME_ERROR', nonsense: 'MQ_FRAME_ERROR' },
})

function frame<Name extends MethodName>(name: Name, fields: MethodFields<Name>): Uint8Array {
  const writer = new ByteWriter()
  writeMethod(writer, 0, name, fields)
  return writer.take()
}
