// The header of a tunnel to the broker's leader. It travels as JSON, so the keys below are wire format.

import { brokerFrameBytes } from '../../../protocols/amqp/index.ts'
import { clusterError } from '../../cluster/index.ts'
import type { TunnelledProtocol } from '../../cluster/peers/index.ts'
import type { Peer } from '../core/index.ts'
import { amqpProtocol } from '../protocol.ts'

/** It also carries the leader's output. The member that accepts a client limits that client's frames. */
export const amqpTunnel: TunnelledProtocol = {
  ...amqpProtocol,
  frameLength: brokerFrameBytes,
  letters: 'FNBAMQP',
}

/** The tunnel carries an AMQP client with this identity, or one management request and its response. */
export type TunnelHeader = { readonly client: Peer } | { readonly management: true }

export function encodeTunnelHeader(header: TunnelHeader): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(header))
}

/** Throws `CLUSTER_PROTOCOL_VIOLATION`. */
export function decodeTunnelHeader(bytes: Uint8Array): TunnelHeader {
  const { client, management } = parse(bytes)
  if (management === true) return { management }
  const { address, isLoopback, certificateName } = client ?? {}
  const isName = certificateName === undefined || typeof certificateName === 'string'
  if (typeof address === 'string' && typeof isLoopback === 'boolean' && isName)
    return { client: { address, isLoopback, certificateName } }
  throw clusterError('CLUSTER_PROTOCOL_VIOLATION', 'the tunnel header names neither a client nor a request')
}

function parse(bytes: Uint8Array): { client?: Partial<Record<keyof Peer, unknown>>; management?: unknown } {
  try {
    return JSON.parse(new TextDecoder().decode(bytes)) ?? {}
  } catch {
    // The caller rejects the result because it has no known key.
    return {}
  }
}
