import { checkKnownOptions, wholeNumberOption } from '../../../../platform/base/index.ts'

/** Options of peer connections. Times are in ms, sizes in bytes. */
export interface PeerOptions {
  /** Heartbeat interval. Default 500. */
  readonly pingMs?: number
  /**
   * Time without traffic after which a connection is closed and reopened. Default 3,000. Too small a value causes
   * reconnects under load.
   */
  readonly idleTimeoutMs?: number
  /** Connect timeout. Default 1,000. */
  readonly connectTimeoutMs?: number
  /** Maximum reconnect backoff. Default 500. A larger value delays a restarted peer. */
  readonly reconnectMsMax?: number
  /**
   * Bytes queued for one connection. Further messages are dropped and counted, and the log retransmits them. Default 8 MiB.
   */
  readonly maxQueuedBytes?: number
  /** Unanswered requests on one connection. Default 20,000. */
  readonly maxRequests?: number
}

export type ResolvedPeerOptions = Required<PeerOptions>

const PEER_DEFAULTS: ResolvedPeerOptions = {
  pingMs: 500,
  idleTimeoutMs: 3_000,
  connectTimeoutMs: 1_000,
  reconnectMsMax: 500,
  maxQueuedBytes: 8 * 2 ** 20,
  maxRequests: 20_000,
}

export function resolvePeerOptions(options: PeerOptions = {}): ResolvedPeerOptions {
  const where = 'Peers'
  checkKnownOptions(where, options, Object.keys(PEER_DEFAULTS))
  const whole = (name: keyof PeerOptions, min: number, max?: number): number =>
    wholeNumberOption(where, name, options[name], PEER_DEFAULTS[name], min, max)
  return {
    pingMs: whole('pingMs', 10, 60_000),
    idleTimeoutMs: whole('idleTimeoutMs', 20, 600_000),
    connectTimeoutMs: whole('connectTimeoutMs', 10, 60_000),
    reconnectMsMax: whole('reconnectMsMax', 10, 60_000),
    maxQueuedBytes: whole('maxQueuedBytes', 64 * 1024, 2 ** 30),
    maxRequests: whole('maxRequests', 1, 2 ** 20),
  }
}
