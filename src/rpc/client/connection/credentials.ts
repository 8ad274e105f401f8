import { runDetached } from '../../../platform/async-context/index.ts'
import { booleanOption, checkKnownOptions, invalidOption, optionError } from '../../../platform/base/index.ts'
import { secretProblem } from '../../../platform/host/index.ts'
import { AUTH_METHOD, type FrameFields, rpcError } from '../../core/index.ts'
import {
  makeNonce,
  NONCE_BYTES_MIN,
  proofOf,
  SECRET_BYTES_MIN,
  type Secret,
  sameBytes,
} from '../../transport/challenge.ts'

/** A value, or a function that returns it for each new connection, so that it can be rotated at run time. */
type Rotating<Value> = Value | (() => Value | Promise<Value>)

/** Credentials for servers that require authentication: a shared secret or a bearer token. */
export type ClientCredentials =
  /** Mutual challenge-response: the secret is never sent, and the server must prove that it has it too. */
  | {
      readonly name: string
      /** At least 16 bytes. */
      readonly secret: Rotating<Secret>
    }
  | {
      /** At most 16,384 bytes. */
      readonly token: Rotating<string>
      /** Allows sending the token without TLS, where an eavesdropper can read and reuse it. Default false. */
      readonly plainText?: boolean
    }

const WHERE = 'credentials'
const TOKEN_BYTES_MAX = 16 * 1024
const NAME_BYTES_MAX = 255
const NOTHING = new Uint8Array(0)

/** Throws `OPTION_INVALID`, also for a token that would be sent without TLS. */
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
    throw invalidOption(WHERE, 'name', name, `a string of 1 to ${NAME_BYTES_MAX} bytes`)
  if (typeof credentials.secret !== 'function') checkSecret(credentials.secret)
}

/** The response to a server's challenge, and the check of the server's proof. */
export interface AuthAnswer {
  readonly fields: FrameFields<'AUTH'>
  /** Throws `RPC_UNAUTHENTICATED` if the server's proof is required and wrong. */
  check(serverProof: Uint8Array): void
}

/** Builds the AUTH frame. Throws `OPTION_INVALID`, `RPC_UNAUTHENTICATED`, or the error of a credentials function. */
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

/** A client with a secret must not call a server that sent no challenge. Throws `RPC_UNAUTHENTICATED`. */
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
  return typeof given === 'function' ? runDetached(given) : given
}

function checkToken(token: string): string {
  const problem =
    secretProblem(token, 1, 'characters') ??
    (Buffer.byteLength(token) > TOKEN_BYTES_MAX ? 'is too long' : undefined)
  if (problem === undefined) return token
  throw optionError(
    'OPTION_INVALID',
    `${WHERE}: token ${problem}; allowed: a string of 1 to ${TOKEN_BYTES_MAX} bytes`,
  )
}

function checkSecret(secret: Secret): Secret {
  const problem = secretProblem(secret, SECRET_BYTES_MIN, 'bytes')
  if (problem === undefined) return secret
  throw optionError(
    'OPTION_INVALID',
    `${WHERE}: secret ${problem}; allowed: a string or bytes, at least ${SECRET_BYTES_MIN} bytes long`,
  )
}
