import { causesOf, type TlsFault } from '../host/index.ts'

/** The reason for which an engine keeps a client out. */
export type AccessReason =
  | TlsFault
  | 'no-password'
  | 'wrong-password'
  /** MySQL cannot check the password without TLS. */
  | 'unchecked-password'
  /** Nacos has TLS at its gRPC port, but not at the HTTP port that takes the login. */
  | 'plain-login-port'
  /** Consul does not know the token. */
  | 'unknown-token'
  /** Consul knows the token, but it lacks a permission. */
  | 'token-denied'
  | 'wrong-secret'

/** A property would appear in log records and in the application's output. */
const reasons = new WeakMap<Error, AccessReason>()

/** Records why the engine has refused, where its reply is read. Without a reason, the error is returned as it is. */
export function withAccessReason<Failure extends Error>(
  error: Failure,
  reason: AccessReason | undefined,
): Failure {
  if (reason !== undefined) reasons.set(error, reason)
  return error
}

/** The reason that was recorded for an error, or for one of its causes. */
export function recordedAccessReason(error: unknown): AccessReason | undefined {
  return causesOf(error)
    .map((cause) => reasons.get(cause))
    .find(Boolean)
}

/** The reason in an HTTP response that refuses a request. Go's and Tomcat's servers answer plain HTTP at a TLS port with these texts. */
export function httpAccessReason(status: number, text: string): AccessReason | undefined {
  if (status === 401) return 'wrong-password'
  const wantsTls =
    status === 400 && /an HTTP request to an HTTPS server|host and port requires TLS/.test(text)
  return wantsTls ? 'tls-required' : undefined
}
