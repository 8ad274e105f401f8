import { booleanOption, checkKnownOptions, invalidOption } from '../../../base/index.ts'
import { AUTH_METHOD, type FrameFields, rpcError } from '../../core/index.ts'
import {
  makeNonce,
  NONCE_BYTES_MIN,
  proofOf,
  SECRET_BYTES_MIN,
  type Secret,
  sameBytes,
  secretBytes,
} from '../../transport/challenge.ts'

/** A value, or what gives it for each connection anew, so that it can be changed while clients run. */
type Rotating<Value> = Value | (() => Value | Promise<Value>)

/** How a client says who it is, where a server asks. */
export type ClientCredentials =
  /** The secret itself never crosses, and the server proves that it has it, too. */
  | {
      readonly name: string
      /** At least 16 bytes. */
      readonly secret: Rotating<Secret>
    }
  | {
      /** At most 16 384 bytes. */
      readonly token: Rotating<string>
      /** Send it without TLS, where everyone on the way can read it and use it. Default false. */
      readonly plainText?: boolean
    }

const WHERE = 'credentials'
const TOKEN_BYTES_MAX = 16 * 1024
const NAME_BYTES_MAX = 255
const NOTHING = new Uint8Array(0)

/** Throws `OPTION_INVALID`, also for a token that would cross in plain text. */
export function checkCredentials(credentials: ClientCredentials, tls: boolean): void {
  if (typeof credentials !== 'object' || credentials === null)
    throw invalidOption(WHERE, 'credentials', credentials, '{ name, secret } or { token }')
  if ('token' in credentials) {
    checkKnownOptions(WHERE, credentials, ['token', 'plainText'])
    if (typeof credentials.token !== 'function') checkToken(credentials.token)
    if (!tls && !booleanOption(WHERE, 'plainText', credentials.plainText, false))
      throw invalidOption(
        WHERE,
        'token',
        '(a token)',
        'TLS for a token: pass tls, use { name, secret }, or allow it with plainText: true',
      )
    return
  }
  checkKnownOptions(WHERE, credentials, ['name', 'secret'])
  const { name } = credentials
  if (typeof name !== 'string' || name === '' || Buffer.byteLength(name) > NAME_BYTES_MAX)
    throw invalidOption(WHERE, 'name', name, `a text of 1 to ${NAME_BYTES_MAX} bytes`)
  if (typeof credentials.secret !== 'function') checkSecret(credentials.secret)
}

/** The answer to the challenge of a server, and what must come back. */
export interface AuthAnswer {
  readonly fields: FrameFields<'AUTH'>
  /** Throws `RPC_UNAUTHENTICATED` unless the server has proved what it must. */
  check(serverProof: Uint8Array): void
}

/** Throws `OPTION_INVALID`, `RPC_UNAUTHENTICATED`, and what a function of the credentials throws. */
export async function answerChallenge(
  credentials: ClientCredentials | undefined,
  serverNonce: Uint8Array,
): Promise<AuthAnswer> {
  if (credentials === undefined)
    return { fields: { method: AUTH_METHOD.none, nonce: NOTHING, name: '', credential: NOTHING }, check() {} }
  if ('token' in credentials) {
    const credential = new TextEncoder().encode(checkToken(await current(credentials.token)))
    return { fields: { method: AUTH_METHOD.token, nonce: NOTHING, name: '', credential }, check() {} }
  }
  if (serverNonce.length < NONCE_BYTES_MIN)
    throw unauthenticated(
      `the server's nonce has ${serverNonce.length} bytes; a proof needs ${NONCE_BYTES_MIN}`,
    )
  const { name } = credentials
  const secret = checkSecret(await current(credentials.secret))
  const exchange = { serverNonce, clientNonce: makeNonce(), name }
  return {
    fields: {
      method: AUTH_METHOD.secret,
      nonce: exchange.clientNonce,
      name,
      credential: proofOf('client', secret, exchange),
    },
    check(serverProof): void {
      if (!sameBytes(serverProof, proofOf('server', secret, exchange)))
        throw unauthenticated(`the server did not prove that it holds the secret of ${name}`)
    },
  }
}

/** Whoever holds a secret calls nobody who does not. Throws `RPC_UNAUTHENTICATED`. */
export function checkUnchallenged(credentials: ClientCredentials | undefined): void {
  if (credentials !== undefined && 'secret' in credentials)
    throw unauthenticated(
      `the server did not ask for the secret of ${credentials.name}, so it cannot prove that it holds it`,
    )
}

function unauthenticated(message: string): Error {
  return rpcError('RPC_UNAUTHENTICATED', message)
}

function current<Value extends string | Uint8Array>(given: Rotating<Value>): Value | Promise<Value> {
  return typeof given === 'function' ? given() : given
}

function checkToken(token: unknown): string {
  if (typeof token !== 'string' || token === '' || Buffer.byteLength(token) > TOKEN_BYTES_MAX)
    throw invalidOption(WHERE, 'token', '(not shown)', `a text of 1 to ${TOKEN_BYTES_MAX} bytes`)
  return token
}

function checkSecret(secret: unknown): Secret {
  if ((typeof secret === 'string' || secret instanceof Uint8Array) && secretBytes(secret) >= SECRET_BYTES_MIN)
    return secret
  throw invalidOption(WHERE, 'secret', '(not shown)', `a text or bytes, at least ${SECRET_BYTES_MIN} of them`)
}
