import { errorMessage } from '../../base/index.ts'
import type { Protocol } from '../protocol.ts'

/** Describes a failed connection attempt, with advice. */
export function describeConnectFailure(cause: Error): string {
  const causes = cause instanceof AggregateError ? (cause.errors as Error[]) : [cause]
  const messages = [...new Set(causes.map((error) => error.message))].join('; ')
  const code = (causes[0] as NodeJS.ErrnoException | undefined)?.code
  const fault = tlsFaultOf(cause)
  const advice = fault === undefined ? ADVICE[code ?? ''] : TLS_FAULTS[fault].todo
  return advice === undefined ? messages : `${messages} (${advice})`
}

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

/** Advice by error code of Node. */
const ADVICE: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'nothing listens there: is the server running?',
  ENOTFOUND: 'the host name does not resolve',
  EAI_AGAIN: 'the name server does not answer',
  ECONNRESET:
    'the server closed the connection: does it speak TLS on this port (if not, leave tls out), and does it want a client certificate?',
}

/** A reason why TLS fails that lasts until an operator changes a certificate or a setting. */
export type TlsFault =
  | 'untrusted'
  | 'expired'
  | 'wrong-name'
  | 'client-certificate'
  | 'tls-required'
  | 'tls-unsupported'

/** The description of each fault, and its remedy in the terms of the option `tls`. */
export const TLS_FAULTS: Readonly<Record<TlsFault, { readonly what: string; readonly todo: string }>> = {
  untrusted: {
    what: "the server's certificate is not trusted",
    todo: 'pass the authority that signed the server certificate as tls.ca',
  },
  expired: {
    what: "the server's certificate has expired or is not valid yet",
    todo: 'the server needs a new certificate, unless the clock of this machine is wrong',
  },
  'wrong-name': {
    what: "the server's certificate is for another name",
    todo: 'dial the name that is in the certificate, or set tls.serverName',
  },
  'client-certificate': {
    what: 'the server requires a valid client certificate',
    todo: 'pass one that it trusts as tls.cert and tls.key',
  },
  'tls-required': { what: 'the server requires TLS', todo: 'set tls' },
  'tls-unsupported': { what: 'the server does not speak TLS on this port', todo: 'leave tls out' },
}

/** By error code of Node and OpenSSL. */
const FAULT_CODES: readonly (readonly [RegExp, TlsFault])[] = [
  [/^(?:DEPTH_ZERO_SELF_SIGNED_CERT|SELF_SIGNED_CERT_IN_CHAIN|CERT_SIGNATURE_FAILURE)$/, 'untrusted'],
  [/^UNABLE_TO_(?:VERIFY_LEAF_SIGNATURE|GET_ISSUER_CERT)/, 'untrusted'],
  [/^CERT_(?:HAS_EXPIRED|NOT_YET_VALID)$/, 'expired'],
  [/^ERR_TLS_CERT_ALTNAME_INVALID$/, 'wrong-name'],
  [/^ERR_SSL_.*_ALERT_.*(?:CERTIFICATE|UNKNOWN_CA)/, 'client-certificate'],
  [/^ERR_SSL_(?:WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG)$/, 'tls-unsupported'],
]

/** The fault that an error or one of its causes proves. */
export function tlsFaultOf(error: unknown): TlsFault | undefined {
  for (const cause of causesOf(error)) {
    // If OpenSSL fails during a write, Node reports `EPROTO`, and the reason is only in the message.
    const reason = cause.code === 'EPROTO' ? /:SSL routines:\w*:([^:]+)/.exec(cause.message)?.[1] : undefined
    const code = reason === undefined ? cause.code : `ERR_SSL_${reason.toUpperCase().replaceAll(' ', '_')}`
    const fault = FAULT_CODES.find(([pattern]) => pattern.test(String(code)))?.[1]
    if (fault !== undefined) return fault
  }
  return undefined
}

/** The text with which a wrapping error names its cause: the TLS fault behind it, or else its message. */
export function reasonOf(error: unknown): string {
  const fault = tlsFaultOf(error)
  if (fault !== undefined) return `${TLS_FAULTS[fault].what} (${TLS_FAULTS[fault].todo})`
  return errorMessage(error)
}

/** Bounds a chain of causes that has a cycle. */
const CAUSES_MAX = 16

/** An error and its causes, outermost first. */
export function causesOf(error: unknown): readonly (Error & { readonly code?: string })[] {
  const chain: Error[] = []
  for (let cause = error; cause instanceof Error && chain.length < CAUSES_MAX; cause = cause.cause)
    chain.push(cause)
  return chain
}
