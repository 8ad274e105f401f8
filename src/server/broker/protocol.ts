import type { Protocol } from '../../platform/host/index.ts'
import { frameBytes, PROTOCOL_HEADER } from '../../protocols/amqp/index.ts'

export const amqpProtocol: Protocol = { name: 'amqp', frameLength: frameBytes }

/** Only `AMQP` is matched. The broker replies to an unsupported version itself. */
const NAME_BYTES = 4

export function recognisesAmqp(bytes: Uint8Array): boolean | undefined {
  const length = Math.min(bytes.length, NAME_BYTES)
  for (let i = 0; i < length; i++) if (bytes[i] !== PROTOCOL_HEADER[i]) return false
  return length < NAME_BYTES ? undefined : true
}
