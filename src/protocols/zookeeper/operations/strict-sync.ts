import { ByteWriter } from '../../../platform/bytes/index.ts'
import { ustring } from '../wire/jute.ts'

/**
 * Detects whether a server's sync is linearizable. On a fenbu server, a read after a sync on the same connection
 * includes every write acknowledged before the sync was sent; ZooKeeper does not guarantee this. The client syncs the
 * path `ASKED`, which no node can have. ZooKeeper echoes it, and a fenbu server replies with `CONFIRMED`.
 */
export const STRICT_SYNC = { ASKED: 'fenbu:strict?', CONFIRMED: 'fenbu:strict' } as const

/** The body of the reply to a sync. */
export function syncReply(request: Uint8Array): Uint8Array {
  return request.length === asked.length && request.every((byte, at) => byte === asked[at])
    ? confirmed
    : request
}

const asked = encoded(STRICT_SYNC.ASKED)
const confirmed = encoded(STRICT_SYNC.CONFIRMED)

function encoded(path: string): Uint8Array {
  const writer = new ByteWriter(32)
  ustring.write(writer, path)
  return writer.copyAndReset()
}
