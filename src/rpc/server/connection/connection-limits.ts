import { TIMER_MS_MAX, wholeNumberOption } from '../../../base/index.ts'
import type { ListenerOptions } from '../../../host/index.ts'

/** Bounds of the connections of a server. */
export interface ConnectionLimits {
  /** Sockets above this are closed at once. Default 10 000. */
  readonly maxConnections?: number
  /**
   * Sockets of one peer (an IPv4 address or an IPv6 /64 network) above this are closed at once. Default a quarter of
   * `maxConnections`. Too small refuses clients behind one NAT.
   */
  readonly maxConnectionsPerPeer?: number
  /** Time for TLS, HELLO and `authenticate`, ms. Default 5 000. */
  readonly handshakeTimeoutMs?: number
  /** Time for the rest of a frame once its first byte is here, ms; 0 unlimited. Default 10 000. */
  readonly partialFrameTimeoutMs?: number
  /** Silence after which a client counts as dead, ms; 0 never. Default 300 000. */
  readonly idleTimeoutMs?: number
}

/** What the life of an admitted connection is bounded by. */
export interface KeepaliveOptions {
  /** Silence after which the client is asked for a sign of life, ms; 0 never. Default 30 000. */
  readonly keepaliveMs?: number
  /** Time for that sign, ms; then the connection is given up. Default 10 000. */
  readonly keepaliveTimeoutMs?: number
  /**
   * Age at which a connection takes no more calls, a tenth more or less, ms; 0 never. Default 0. Its calls finish, and
   * the client makes a new one without losing any: so that long-lived clients spread over new instances, and are
   * authenticated again.
   */
  readonly maxConnectionAgeMs?: number
}

export type ResolvedKeepaliveOptions = Required<KeepaliveOptions>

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

/** What of them the listener holds, which checks them. */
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
