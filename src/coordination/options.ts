import { booleanOption, checkKnownOptions, TIMER_MS_MAX, wholeNumberOption } from '../platform/base/index.ts'
import { checkClientTls, type TlsOptions } from '../platform/host/index.ts'
import { type Acl, checkedAcl, OPEN_ACL } from '../protocols/zookeeper/index.ts'
import { type Credential, checkedCredentials } from './credentials.ts'

/** Options of `connect`. */
export interface CoordinationClientOptions {
  /**
   * Session timeout to request, in ms; the server may clamp it. Default 10,000. Too small a value loses sessions in
   * short stalls; too large a value keeps the ephemeral nodes of crashed clients for longer.
   */
  readonly sessionTimeoutMs?: number
  /** Default timeout of a call, in ms. Default 5,000. */
  readonly callTimeoutMs?: number
  /** Limit on calls that are in flight or wait for a connection. Further calls are rejected. Default 4,096. */
  readonly maxCalls?: number
  /** Limit on the request bytes of those calls. Default 16 MiB. */
  readonly maxCallBytes?: number
  /** Maximum reconnect backoff, in ms. Default 1,000. Too small a value floods a restarting server. */
  readonly reconnectDelayMsMax?: number
  /** TLS options. Without them the client connects in plain text. */
  readonly tls?: TlsOptions
  /** Credentials sent on every connection, in addition to the URL's `user:password@`. Default none. */
  readonly credentials?: readonly Credential[]
  /** Default ACL of new nodes, including those of the chroot. Default: `world:anyone` with all permissions. */
  readonly acl?: readonly Acl[]
  /**
   * Opens a new session after one is lost. Default true. With false the client closes instead, for programs that should
   * exit when they lose their ephemeral nodes.
   */
  readonly renewSession?: boolean
}

export interface ResolvedClientOptions {
  readonly sessionTimeoutMs: number
  readonly callTimeoutMs: number
  readonly maxCalls: number
  readonly maxCallBytes: number
  readonly reconnectDelayMsMax: number
  readonly tls: TlsOptions | undefined
  readonly credentials: readonly Credential[]
  readonly acl: readonly Acl[]
  readonly renewSession: boolean
}

export const COORDINATION_CLIENT_DEFAULTS: ResolvedClientOptions = {
  sessionTimeoutMs: 10_000,
  callTimeoutMs: 5_000,
  maxCalls: 4_096,
  maxCallBytes: 16 * 1024 * 1024,
  reconnectDelayMsMax: 1_000,
  tls: undefined,
  credentials: [],
  acl: OPEN_ACL,
  renewSession: true,
}

export function resolveClientOptions(options: CoordinationClientOptions = {}): ResolvedClientOptions {
  const where = 'coordination'
  const d = COORDINATION_CLIENT_DEFAULTS
  checkKnownOptions(where, options, Object.keys(d))
  if (options.tls !== undefined) checkClientTls(options.tls)
  const duration = (name: 'sessionTimeoutMs' | 'callTimeoutMs' | 'reconnectDelayMsMax'): number =>
    wholeNumberOption(where, name, options[name], d[name], 1, TIMER_MS_MAX)
  return {
    sessionTimeoutMs: duration('sessionTimeoutMs'),
    callTimeoutMs: duration('callTimeoutMs'),
    maxCalls: wholeNumberOption(where, 'maxCalls', options.maxCalls, d.maxCalls, 1),
    maxCallBytes: wholeNumberOption(where, 'maxCallBytes', options.maxCallBytes, d.maxCallBytes, 1),
    reconnectDelayMsMax: duration('reconnectDelayMsMax'),
    tls: options.tls,
    credentials: checkedCredentials(where, options.credentials ?? d.credentials),
    acl: checkedAcl(where, options.acl ?? d.acl),
    renewSession: booleanOption(where, 'renewSession', options.renewSession, d.renewSession),
  }
}

/** Validates the timeout of one call, or returns the default. */
export function resolveCallTimeout(timeoutMs: number | undefined, callTimeoutMs: number): number {
  return wholeNumberOption('coordination', 'timeoutMs', timeoutMs, callTimeoutMs, 1, TIMER_MS_MAX)
}
