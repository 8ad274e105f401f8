import { runDetached } from '../../../platform/async-context/index.ts'
import { checkRecord, optionError, shown } from '../../../platform/base/index.ts'
import { type Connection, type PeerCertificate, secretProblem } from '../../../platform/host/index.ts'
import { UserHook } from '../../../platform/telemetry/index.ts'
import { AUTH_METHOD, encodeFrame, type Frame, rpcError } from '../../core/index.ts'
import {
  type Exchange,
  makeNonce,
  NONCE_BYTES_MIN,
  proofOf,
  SECRET_BYTES_MIN,
  type Secret,
  sameBytes,
  sameText,
  secretBytes,
} from '../../transport/challenge.ts'

const AUTHENTICATE = new UserHook('authenticate', 'FenbuAuthenticationFailure')
const PRINCIPAL_OF = new UserHook('principalOf', 'FenbuAuthenticationFailure')

/** The credential that a client presents in the handshake. */
export type Credential =
  /** The client has no credentials, or its version does not support authentication. */
  | { readonly type: 'none' }
  | { readonly type: 'token'; readonly token: string }
  | {
      readonly type: 'secret'
      /** The name that the client claims. */
      readonly name: string
      /** True if the client has proved that it has this secret. Compares in constant time. */
      holds(secret: Secret): boolean
    }

/** A peer that is not yet authenticated. */
export interface UnknownPeer {
  /** `host:port`. */
  readonly address: string
  readonly certificate: PeerCertificate | undefined
  /** The principal of the client certificate, as returned by `principalOf`. */
  readonly certified: string | undefined
}

/**
 * Returns the principal of a peer, within the handshake timeout. Returning undefined or throwing rejects the peer; the
 * error is not sent to it.
 */
export type Authenticate = (
  credential: Credential,
  peer: UnknownPeer,
) => string | undefined | Promise<string | undefined>

/** Maps a client certificate to a principal, or to undefined for none. */
export type PrincipalOf = (certificate: PeerCertificate) => string | undefined

/** The first URI of the certificate, else its first DNS name, its first e-mail address, its common name. */
export const defaultPrincipal: PrincipalOf = ({ uris, dnsNames, emails, commonName }) =>
  uris[0] ?? dnsNames[0] ?? emails[0] ?? commonName

/**
 * Returns an `authenticate` hook that accepts clients that prove the secret of their name, or have a certificate with a
 * principal. `secrets` maps principals to secrets of at least 16 bytes. Throws `OPTION_INVALID`.
 */
export function sharedSecrets(secrets: Readonly<Record<string, Secret>>): Authenticate {
  checkRecord('sharedSecrets', 'secrets', secrets, 'an object of secrets by the names of clients')
  const known = new Map(Object.entries(secrets))
  for (const [name, secret] of known) {
    const problem = secretProblem(secret, SECRET_BYTES_MIN, 'bytes')
    if (problem !== undefined)
      throw optionError(
        'OPTION_INVALID',
        `sharedSecrets: the secret of ${name} ${problem}; allowed: a secret of at least ${SECRET_BYTES_MIN} bytes`,
      )
  }
  return (credential, { certified }) => {
    if (credential.type !== 'secret') return certified
    const secret = known.get(credential.name)
    return secret !== undefined && credential.holds(secret) ? credential.name : undefined
  }
}

/**
 * Returns an `authenticate` hook that accepts clients with one of these tokens, or a certificate with a principal.
 * `tokens` maps tokens to principals. Throws `OPTION_INVALID` for an empty token.
 */
export function bearerTokens(tokens: Readonly<Record<string, string>>): Authenticate {
  checkRecord('bearerTokens', 'tokens', tokens, 'an object of principals by their tokens')
  const known = Object.entries(tokens)
  for (const [token, principal] of known) {
    // A computed key turns an unset variable into the text "undefined", which anyone could present.
    const problem = secretProblem(token === 'undefined' ? undefined : token, 1, 'characters')
    if (problem !== undefined)
      throw optionError('OPTION_INVALID', `bearerTokens: the token of ${shown(principal)} ${problem}`)
  }
  return (credential, { certified }) => {
    if (credential.type !== 'token') return certified
    // Compare all tokens, so that the timing does not reveal which one matched.
    const fitting = known.filter(([token]) => sameText(token, credential.token))
    return fitting[0]?.[1]
  }
}

/** Returns the principal of a client certificate. Undefined if there is none or `principalOf` throws. */
export function certifiedPrincipal(
  certificate: PeerCertificate | undefined,
  principalOf: PrincipalOf,
): string | undefined {
  if (certificate === undefined) return undefined
  return asPrincipal(
    runDetached(() => PRINCIPAL_OF.valueOr(undefined, principalOf, () => principalOf(certificate))),
  )
}

/**
 * Authenticates one connection: sends the challenge and passes the credential to the `authenticate` hook. Calls either
 * `admitted` or `refused`, once.
 */
export class Authenticator {
  readonly #connection: Connection
  readonly #authenticate: Authenticate
  readonly #certified: string | undefined
  readonly #admitted: (principal: string) => void
  readonly #refused: (why: string) => void
  readonly #serverNonce = makeNonce()
  #challenged = false
  #answered = false
  #proof: Uint8Array = new Uint8Array(0)

  constructor(
    connection: Connection,
    authenticate: Authenticate,
    certified: string | undefined,
    admitted: (principal: string) => void,
    refused: (why: string) => void,
  ) {
    this.#connection = connection
    this.#authenticate = authenticate
    this.#certified = certified
    this.#admitted = admitted
    this.#refused = refused
  }

  /** Starts authentication. A client that does not support challenges is judged by its certificate and address. */
  open(challenge: boolean): void {
    if (challenge) {
      this.#challenged = true
      encodeFrame(this.#connection.writer, 'CHALLENGE', 0, 0, { nonce: this.#serverNonce })
    } else {
      // Such a client sends calls without waiting for ADMIT, so pause reading until it is verified.
      this.#connection.pause()
      void this.#verify({ type: 'none' })
    }
  }

  /** Throws `RPC_PROTOCOL_VIOLATION`, `RPC_FRAME_INVALID`. */
  answer({ fields }: Frame<'AUTH'>): void {
    if (!this.#challenged || this.#answered)
      throw rpcError('RPC_PROTOCOL_VIOLATION', 'AUTH without a pending CHALLENGE')
    this.#answered = true
    void this.#verify(this.#credential(fields))
  }

  #credential(fields: Frame<'AUTH'>['fields']): Credential {
    const { method, name } = fields
    // Copy, because the frame's buffer is reused before an asynchronous hook reads it.
    const credential = new Uint8Array(fields.credential)
    if (method === AUTH_METHOD.none) return { type: 'none' }
    if (method === AUTH_METHOD.token) return { type: 'token', token: textOf(credential) }
    if (method !== AUTH_METHOD.secret) throw rpcError('RPC_FRAME_INVALID', `AUTH with method ${method}`)
    const clientNonce = new Uint8Array(fields.nonce)
    if (clientNonce.length < NONCE_BYTES_MIN)
      throw rpcError('RPC_FRAME_INVALID', `AUTH with a nonce of ${clientNonce.length} bytes`)
    const exchange: Exchange = { serverNonce: this.#serverNonce, clientNonce, name }
    const holds = (secret: Secret): boolean => this.#holds(secret, credential, exchange)
    return { type: 'secret', name, holds }
  }

  #holds(secret: Secret, proof: Uint8Array, exchange: Exchange): boolean {
    const held =
      secretBytes(secret) >= SECRET_BYTES_MIN && sameBytes(proofOf('client', secret, exchange), proof)
    if (held) this.#proof = proofOf('server', secret, exchange)
    return held
  }

  async #verify(credential: Credential): Promise<void> {
    const { plainAddress: address, peerCertificate: certificate } = this.#connection
    let principal: string | undefined
    try {
      principal = asPrincipal(
        await runDetached(() =>
          this.#authenticate(credential, { address, certificate, certified: this.#certified }),
        ),
      )
    } catch (error) {
      // The peer learns only that it was rejected.
      AUTHENTICATE.report(error)
    }
    if (this.#connection.closed) return
    if (principal === undefined) this.#refused(`${describe(credential)} was not accepted`)
    else {
      if (this.#challenged) encodeFrame(this.#connection.writer, 'ADMIT', 0, 0, { proof: this.#proof })
      else this.#connection.resume()
      this.#admitted(principal)
    }
  }
}

function describe(credential: Credential): string {
  if (credential.type === 'none') return 'a client without credentials'
  return credential.type === 'token' ? 'the token' : `the proof of ${shown(credential.name)}`
}

/** A hook may return anything. Only a non-empty string is a principal. */
function asPrincipal(principal: unknown): string | undefined {
  return typeof principal === 'string' && principal !== '' ? principal : undefined
}

function textOf(bytes: Uint8Array): string {
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes)
  } catch (cause) {
    throw rpcError('RPC_FRAME_INVALID', 'a token that is not UTF-8', { cause })
  }
}
