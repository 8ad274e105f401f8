import { checkKnownOptions, wholeNumberOption } from '../../../base/index.ts'

/** Times in milliseconds, sizes in bytes; all optional. */
export interface PeerOptions {
  /** How often each side of a connection shows that it is alive. Default 500. */
  readonly pingMs?: number
  /** Silence after which a connection is given up and made anew. Default 3 000. Too small: made anew under load. */
  readonly idleTimeoutMs?: number
  /** Time to connect. Default 1 000. */
  readonly connectTimeoutMs?: number
  /** Longest pause between two attempts to connect. Default 500. Larger: a peer that comes back waits longer. */
  readonly reconnectMsMax?: number
  /** Bytes that may wait for one peer; messages beyond are dropped and counted, and the log sends again. Default 8 MiB. */
  readonly maxQueuedBytes?: number
  /** Requests to one peer that may wait for an answer. Default 20 000. */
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
