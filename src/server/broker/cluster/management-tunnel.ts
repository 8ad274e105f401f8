// Management requests to the leader. Request and response are texts of any length: body frames, then one without payload.

import type { Connection, ConnectionHandler } from '../../../platform/host/index.ts'
import {
  FRAME_BYTES_MAX,
  FRAME_END,
  FRAME_HEAD_BYTES,
  FRAME_OVERHEAD_BYTES,
  FRAME_TYPE,
} from '../../../protocols/amqp/index.ts'
import type { Member } from '../../../protocols/consensus/index.ts'
import type { Tunnels } from '../../cluster/peers/index.ts'
import { encodeTunnelHeader } from './tunnel-header.ts'

const PART_BYTES = FRAME_BYTES_MAX - FRAME_OVERHEAD_BYTES

/** Longest time for which the leader may work on a request. */
const ANSWER_MS_MAX = 120_000

/** The result of a request whose tunnel closed after it was sent. */
export const LOST: unique symbol = Symbol('lost')

/** Resolves with the member's response, or with undefined if it is unreachable or does not serve. */
export function askThroughTunnel(
  tunnels: Tunnels,
  to: Member,
  request: string,
): Promise<string | undefined | typeof LOST> {
  return new Promise((resolve) => {
    const opened = (connection: Connection): ConnectionHandler => {
      writeText(connection, request)
      const frame = textReader((response) => {
        resolve(response || undefined)
        connection.end()
      })
      return { frame, closed: () => resolve(LOST) }
    }
    tunnels.open(to, encodeTunnelHeader({ management: true }), opened).catch(() => resolve(undefined))
  })
}

/** Reads a request, sends the response, or an empty one if this node does not serve, and closes the tunnel. */
export function answerThroughTunnel(
  connection: Connection,
  answer: (request: string) => Promise<string | undefined>,
): ConnectionHandler {
  let isClosed = false
  connection.established(ANSWER_MS_MAX)
  const respond = (response = ''): void => {
    if (isClosed) return
    writeText(connection, response)
    connection.end()
  }
  return {
    frame: textReader((request) => void answer(request).then(respond, () => connection.end())),
    closed: () => {
      isClosed = true
    },
  }
}

function textReader(complete: (text: string) => void): ConnectionHandler['frame'] {
  const parts: Uint8Array[] = []
  return (bytes, start, end) => {
    parts.push(Buffer.from(bytes.subarray(start + FRAME_HEAD_BYTES, end - 1)))
    if (end - start === FRAME_OVERHEAD_BYTES) complete(Buffer.concat(parts.splice(0)).toString())
  }
}

function writeText(connection: Connection, text: string): void {
  const bytes = Buffer.from(text)
  for (let at = 0; at < bytes.length; at += PART_BYTES)
    writePart(connection, bytes.subarray(at, at + PART_BYTES))
  writePart(connection, new Uint8Array(0))
}

function writePart({ writer }: Connection, part: Uint8Array): void {
  writer.uint8(FRAME_TYPE.BODY)
  writer.uint16(0)
  writer.uint32(part.length)
  writer.bytes(part)
  writer.uint8(FRAME_END)
}
