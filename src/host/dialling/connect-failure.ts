import type { Protocol } from '../protocol.ts'

/** Describes a failed connection attempt, with advice. */
export function describeConnectFailure(cause: Error): string {
  const causes = cause instanceof AggregateError ? (cause.errors as Error[]) : [cause]
  const messages = [...new Set(causes.map((error) => error.message))].join('; ')
  const code = (causes[0] as NodeJS.ErrnoException | undefined)?.code
  const advice = code === undefined ? undefined : ADVICE[code]
  return advice === undefined ? messages : `${messages} (${advice})`
}

const UNKNOWN_AUTHORITY = 'pass the authority that signed the server certificate as tls.ca'
const NO_TLS = 'does the server speak TLS on this port? if not, leave tls out'

/** Advice for a plain connection that the server closed without a reply, as a TLS server does. */
const WANTS_TLS = 'does the server speak TLS on this port? then set tls'

/** Advice for a connection that the server closed without sending anything, if there is any. */
export function silentEndAdvice(
  { name, servedBy }: Pick<Protocol, 'name' | 'servedBy'>,
  isPlain: boolean,
): string | undefined {
  const served =
    servedBy === undefined ? [] : [`${name} is served only by ${servedBy}: is this such a server?`]
  const advice = isPlain ? [...served, WANTS_TLS] : served
  return advice.length === 0 ? undefined : advice.join(' ')
}

/** Advice by error code of Node and OpenSSL. */
const ADVICE: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'nothing listens there: is the server running?',
  ENOTFOUND: 'the host name does not resolve',
  EAI_AGAIN: 'the name server does not answer',
  ECONNRESET:
    'the server closed the connection: does it speak TLS on this port (if not, leave tls out), and does it want a client certificate?',
  EPROTO: NO_TLS,
  ERR_SSL_WRONG_VERSION_NUMBER: NO_TLS,
  ERR_SSL_PACKET_LENGTH_TOO_LONG: NO_TLS,
  DEPTH_ZERO_SELF_SIGNED_CERT: UNKNOWN_AUTHORITY,
  SELF_SIGNED_CERT_IN_CHAIN: UNKNOWN_AUTHORITY,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: UNKNOWN_AUTHORITY,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: UNKNOWN_AUTHORITY,
  ERR_TLS_CERT_ALTNAME_INVALID: 'dial the name that is in the certificate, or set tls.serverName',
  CERT_HAS_EXPIRED: 'the server needs a new certificate',
}
