import { TIMER_MS_MAX, wholeNumberOption } from '../../../platform/base/index.ts'
import type { ListenerOptions } from '../../../platform/host/index.ts'

/** Limits on the connections of a server. */
export interface ConnectionLimits {
  /** Maximum number of sockets; further ones are closed at once. Default 10,000. */
  readonly maxConnections?: number
  /**
   * Maximum number of sockets of one peer (an IPv4 address or an IPv6 /64 network). Default a quarter of
   * `maxConnections`. If it is too small, clients behind one NAT are rejected.
   */
  readonly maxConnectionsPerPeer?: number
  /** Timeout for TLS, HELLO and `authenticate` together, in ms. Default 5,000. */
  readonly handshakeTimeoutMs?: number
  /** Timeout from the first byte of a frame to its last, in ms; 0 for none. Default 10,000. */
  readonly partialFrameTimeoutMs?: number
  /** Idle time after which a connection is closed, in ms; 0 for never. Default 300,000. */
  readonly idleTimeoutMs?: number
}

/** Keepalive and maximum age of a server's established connections. */
export interface KeepaliveOptions {
  /** Idle time after which the server sends a PING, in ms; 0 for never. Default 30,000. */
  readonly keepaliveMs?: number
  /** Time to wait for any response to a PING before closing the connection, in ms. Default 10,000. */
  readonly keepaliveTimeoutMs?: number
  /**
   * Age at which a connection is retired, with 10 % jitter, in ms. Default 0, for never. Its calls finish and the
   * client reconnects without losing any. Use it to spread long-lived clients over new instances and to make them
   * authenticate again.
   */
  readonly maxConnectionAgeMs?: number
}

export type ResolvedKeepaliveOptions = Required<KeepaliveOptions>

/** Default values of `KeepaliveOptions`. */
export const KEEPALIVE_DEFAULTS: ResolvedKeepaliveOptions = {
  keepaliveMs: 30_000,
  keepaliveTimeoutMs: 10_000,
  maxConnectionAgeMs: 0,
}

export const CONNECTION_LIMIT_NAMES: readonly (keyof ConnectionLimits | keyof KeepaliveOptions)[] = [
  'maxConnections',
  'maxConnectionsPerPeer',
  'handshakeTimeoutMs',
  'partialFrameTimeoutMs',
  'idleTimeoutMs',
  'keepaliveMs',
  'keepaliveTimeoutMs',
  'maxConnectionAgeMs',
]

export function resolveKeepaliveOptions(where: string, limits: KeepaliveOptions): ResolvedKeepaliveOptions {
  const number = (name: keyof KeepaliveOptions, min: number): number =>
    wholeNumberOption(where, name, limits[name], KEEPALIVE_DEFAULTS[name], min, TIMER_MS_MAX)
  return {
    keepaliveMs: number('keepaliveMs', 0),
    keepaliveTimeoutMs: number('keepaliveTimeoutMs', 1),
    maxConnectionAgeMs: number('maxConnectionAgeMs', 0),
  }
}

/** Selects the limits that the listener validates and enforces. */
export function listenerLimits(
  limits: ConnectionLimits,
  maxFrameBytes: number,
): Pick<ListenerOptions, 'maxConnections' | 'maxConnectionsPerPeer' | 'connection'> {
  const { maxConnections, maxConnectionsPerPeer } = limits
  const { handshakeTimeoutMs, partialFrameTimeoutMs, idleTimeoutMs } = limits
  return {
    ...(maxConnections !== undefined && { maxConnections }),
    ...(maxConnectionsPerPeer !== undefined && { maxConnectionsPerPeer }),
    connection: {
      maxFrameBytes,
      ...(handshakeTimeoutMs !== undefined && { handshakeTimeoutMs }),
      ...(partialFrameTimeoutMs !== undefined && { partialFrameTimeoutMs }),
      ...(idleTimeoutMs !== undefined && { idleTimeoutMs }),
    },
  }
}
