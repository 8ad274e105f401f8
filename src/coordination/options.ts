import { checkKnownOptions, TIMER_MS_MAX, wholeNumberOption } from '../platform/base/index.ts'
import { checkClientTls, type TlsOptions } from '../platform/host/index.ts'
import { type Acl, type CallOptions, checkedAcl, OPEN_ACL } from '../protocols/zookeeper/index.ts'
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
  /** Limit on calls that are in flight or wait for a connection. Further calls are rejected, as are those above 64 MiB in all. Default 4,096. */
  readonly maxCalls?: number
  /** TLS options. Without them the client connects in plain text. */
  readonly tls?: TlsOptions
  /** Credentials sent on every connection, in addition to the URL's `user:password@`. Default none. */
  readonly credentials?: readonly Credential[]
  /** Default ACL of new nodes, including those of the chroot. Default: `world:anyone` with all permissions. */
  readonly acl?: readonly Acl[]
}

/** Options of a call by another module of fenbu. */
export interface OwnCallOptions extends CallOptions {
  /** Marks the periodic call that confirms the session for a lease. The limits on pending calls do not refuse it. */
  readonly isRenewal?: boolean
}

export interface ResolvedClientOptions {
  readonly sessionTimeoutMs: number
  readonly callTimeoutMs: number
  readonly maxCalls: number
  readonly tls: TlsOptions | undefined
  readonly credentials: readonly Credential[]
  readonly acl: readonly Acl[]
}

export const COORDINATION_CLIENT_DEFAULTS: ResolvedClientOptions = {
  sessionTimeoutMs: 10_000,
  callTimeoutMs: 5_000,
  maxCalls: 4_096,
  tls: undefined,
  credentials: [],
  acl: OPEN_ACL,
}

export function resolveClientOptions(options: CoordinationClientOptions = {}): ResolvedClientOptions {
  const where = 'coordination'
  const d = COORDINATION_CLIENT_DEFAULTS
  checkKnownOptions(where, options, Object.keys(d))
  if (options.tls !== undefined) checkClientTls(options.tls)
  const duration = (name: 'sessionTimeoutMs' | 'callTimeoutMs'): number =>
    wholeNumberOption(where, name, options[name], d[name], 1, TIMER_MS_MAX)
  return {
    sessionTimeoutMs: duration('sessionTimeoutMs'),
    callTimeoutMs: duration('callTimeoutMs'),
    maxCalls: wholeNumberOption(where, 'maxCalls', options.maxCalls, d.maxCalls, 1),
    tls: options.tls,
    credentials: checkedCredentials(where, options.credentials ?? d.credentials),
    acl: checkedAcl(where, options.acl ?? d.acl),
  }
}

/** Validates the timeout of one call, or returns the default. */
export function resolveCallTimeout(timeoutMs: number | undefined, callTimeoutMs: number): number {
  return wholeNumberOption('coordination', 'timeoutMs', timeoutMs, callTimeoutMs, 1, TIMER_MS_MAX)
}
