import { expect, it } from 'vitest'
import { FenbuError } from '../../../src/platform/base/index.ts'
import { ByteWriter } from '../../../src/platform/bytes/index.ts'
import { Relay } from '../../../src/server/broker/cluster/relay.ts'
import { logged } from '../logged.ts'

const OPEN_OK = Uint8Array.of(1, 0, 0, 0, 0, 0, 5, 0, 10, 0, 41, 0, 0xce)
const ending = (code) => new FenbuError(code, 'unknown', 'why')

function openRelay() {
  const connection = () => ({
    writer: new ByteWriter(),
    unsentBytes: 0,
    established() {},
    end() {},
    flush() {},
  })
  const relay = new Relay(connection(), { address: '127.0.0.1:7' }, connection(), () => undefined)
  relay.upstream.frame(OPEN_OK, 0, OPEN_OK.length)
  return relay
}

it('a member that relays a client logs once why it closed the connection, and nothing if the client left', () => {
  const records = logged('amqp.connection.closed')

  openRelay().closed(ending('HOST_CONNECTION_LOST'))
  openRelay().closed(ending('HOST_SLOW_READER'))
  const orphaned = openRelay()
  orphaned.upstream.closed(ending('HOST_CONNECTION_LOST'))
  orphaned.closed(ending('HOST_SLOW_READER'))

  expect(records).toMatchObject([
    { client: '127.0.0.1:7', code: 'HOST_SLOW_READER' },
    { code: 'MQ_CONNECTION_FORCED', reason: "the connection to the broker's leader was lost" },
  ])
})
