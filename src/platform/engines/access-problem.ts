import { isFenbuError } from '../base/index.ts'
import { causesOf, TLS_FAULTS, tlsFaultOf } from '../host/index.ts'
import { type AccessReason, recordedAccessReason } from './access-reason.ts'
import { sqlLoginFaultOf, sqlLoginRefusalOf } from './sql-logins.ts'

/** The reason why a server does not let a command in, and the remedy in the terms of the command line. */
export interface AccessProblem {
  readonly what: string
  readonly todo: string
}

const WRONG_TOKEN: AccessProblem = {
  what: 'the token is missing, unknown or not permitted',
  todo: 'put a valid one into the URL: consul://token@host',
}

export const ACCESS_PROBLEMS: Readonly<Record<AccessReason, AccessProblem>> = {
  untrusted: {
    what: TLS_FAULTS.untrusted.what,
    todo: 'pass the authority that signed it as --tls-ca, or in the TLS parameters of a database URL',
  },
  expired: { what: TLS_FAULTS.expired.what, todo: 'renew it, or correct the clock of this machine' },
  'wrong-name': {
    what: TLS_FAULTS['wrong-name'].what,
    todo: 'use a name of the certificate in the URL, or issue one for this name',
  },
  'client-certificate': {
    what: TLS_FAULTS['client-certificate'].what,
    todo: 'pass one that it trusts as --tls-cert and --tls-key',
  },
  'tls-required': {
    what: TLS_FAULTS['tls-required'].what,
    todo: "pass --tls-ca, and use the URL's TLS scheme or parameters if it has any, such as rediss://",
  },
  'tls-unsupported': {
    what: TLS_FAULTS['tls-unsupported'].what,
    todo: "leave out the --tls-… flags and the URL's TLS scheme or parameters, or use its TLS port",
  },
  'no-password': {
    what: 'the server requires a user and a password',
    todo: 'put user:password@ into the URL',
  },
  'wrong-password': {
    what: 'the server rejects the user or the password',
    todo: 'correct them, or put user:password@ into the URL if it has none',
  },
  'unchecked-password': {
    what: 'the server rejects the user or the password, or needs TLS to check them',
    todo: 'correct them, or add ssl-mode=REQUIRED to the URL if they are right',
  },
  'plain-login-port': {
    what: 'the HTTP port, which takes the login, has no TLS',
    todo: 'set server.ssl.enabled on the servers',
  },
  'unknown-token': WRONG_TOKEN,
  'token-denied': WRONG_TOKEN,
  'wrong-secret': {
    what: 'the secret or the certificate name is missing, or is not that of the server',
    todo: 'give both sides the same --users, --cluster-secret-file, --admin-secret-file or --cluster-certificate-name',
  },
}

/** The errors of fenbu whose code is the reason. */
const REASONS_BY_CODE: ReadonlyMap<unknown, AccessReason> = new Map([
  ['COORDINATION_SASL_REQUIRED', 'no-password'],
  ['COORDINATION_AUTH_FAILED', 'wrong-password'],
  ['KV_AUTH_FAILED', 'wrong-password'],
  ['CLUSTER_UNAUTHENTICATED', 'wrong-secret'],
])

/** Refused logins for which a command has no advice, such as a virtual host. */
const OTHER_REFUSALS: readonly unknown[] = ['MQ_ACCESS_REFUSED', 'MQ_NOT_ALLOWED', 'MQ_INVALID_PATH']

/** The codes of a server that has hung up or stayed silent. */
const NO_ANSWER =
  /_(?:UNREACHABLE|UNAVAILABLE|REQUEST_TIMEOUT|CONNECT_(?:FAILED|TIMEOUT)|CONNECTION_LOS[ST]|MANAGEMENT_FAILED)$|^CLUSTER_UNKNOWN$/

/** The certificate or the credentials that caused an error, if the error or one of its causes shows that. */
export function accessProblemOf(error: unknown): AccessProblem | undefined {
  const reason = accessReasonOf(error)
  return reason && ACCESS_PROBLEMS[reason]
}

/**
 * Tells whether an engine has refused a connection for a reason that lasts until an operator acts: a wrong
 * password, role, database or certificate. The result differs for each kind of refusal.
 */
export function loginRefusalOf(error: unknown): string | undefined {
  const reason = accessReasonOf(error)
  if (reason !== undefined) return reason === 'token-denied' ? undefined : reason

  return causesOf(error)
    .map((cause) => {
      if (OTHER_REFUSALS.includes(cause.code)) return cause.code
      return isRedisReply(cause, 'ERR DB index') ? 'redis-database' : sqlLoginRefusalOf(cause)
    })
    .find(Boolean)
}

/** True if a server has hung up or stayed silent. Only a probe can tell whether TLS is the reason. */
export function gaveNoAnswer(error: unknown): boolean {
  return causesOf(error).some((cause) => isFenbuError(cause) && NO_ANSWER.test(cause.code))
}

function accessReasonOf(error: unknown): AccessReason | undefined {
  // The error of a called method may be about the provider's own engines.
  if (isFenbuError(error) && error.code.startsWith('RPC_') && error.code !== 'RPC_UNREACHABLE')
    return undefined
  return recordedAccessReason(error) ?? tlsFaultOf(error) ?? causesOf(error).map(ownReasonOf).find(Boolean)
}

/** The reason in the code of an error of fenbu or of a driver. */
function ownReasonOf(error: Error & { readonly code?: string }): AccessReason | undefined {
  if (isRedisReply(error, 'NOAUTH')) return 'no-password'
  if (isRedisReply(error, 'WRONGPASS')) return 'wrong-password'
  return REASONS_BY_CODE.get(error.code) ?? sqlLoginFaultOf(error)
}

/** An error reply of Redis begins with its code. */
function isRedisReply({ name, message }: Error, code: string): boolean {
  return name === 'ReplyError' && message.startsWith(`${code} `)
}
