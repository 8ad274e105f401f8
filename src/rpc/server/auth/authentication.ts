import { checkRecord, invalidOption, shown, shownError } from '../../../base/index.ts'
import type { Connection, PeerCertificate } from '../../../host/index.ts'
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

/** What a client shows in the handshake. */
export type Credential =
  /** Nothing: it has nothing to show, or is too old to be asked. */
  | { readonly type: 'none' }
  | { readonly type: 'token'; readonly token: string }
  | {
      readonly type: 'secret'
      /** Whose secret it claims to hold. */
      readonly name: string
      /** Whether it holds this one, which does not cross; compared in constant time. */
      holds(secret: Secret): boolean
    }

/** Who is at the other end of a connection, before it is authenticated. */
export interface UnknownPeer {
  /** `host:port`. */
  readonly address: string
  readonly certificate: PeerCertificate | undefined
  /** Whom the certificate speaks for, as `principalOf` says. */
  readonly certified: string | undefined
}

/**
 * Says who the peer is, at once or within the time for the handshake; undefined turns it away, and so does whatever it
 * throws, which stays here.
 */
export type Authenticate = (
  credential: Credential,
  peer: UnknownPeer,
) => string | undefined | Promise<string | undefined>

/** Whom a certificate speaks for; undefined if for nobody. */
export type PrincipalOf = (certificate: PeerCertificate) => string | undefined

/** The first URI of the certificate, else its first DNS name, its first e-mail address, its common name. */
export const defaultPrincipal: PrincipalOf = ({ uris, dnsNames, emails, commonName }) =>
  uris[0] ?? dnsNames[0] ?? emails[0] ?? commonName

/**
 * Accepts clients that prove to hold the secret of their name, and whoever a certificate speaks for. Secrets by
 * principal, each of at least 16 bytes. Throws `OPTION_INVALID`.
 */
export function sharedSecrets(secrets: Readonly<Record<string, Secret>>): Authenticate {
  checkRecord('sharedSecrets', 'secrets', secrets, 'an object of secrets by the names of clients')
  const known = new Map(Object.entries(secrets))
  for (const [name, secret] of known)
    if (secretBytes(secret) < SECRET_BYTES_MIN)
      throw invalidOption(
        'sharedSecrets',
        name,
        '(a secret)',
        `a secret of at least ${SECRET_BYTES_MIN} bytes`,
      )
  return (credential, { certified }) => {
    if (credential.type !== 'secret') return certified
    const secret = known.get(credential.name)
    return secret !== undefined && credential.holds(secret) ? credential.name : undefined
  }
}

/** Accepts clients that show one of these tokens, and whoever a certificate speaks for. Principals by token. */
export function bearerTokens(tokens: Readonly<Record<string, string>>): Authenticate {
  checkRecord('bearerTokens', 'tokens', tokens, 'an object of principals by their tokens')
  const known = Object.entries(tokens)
  return (credential, { certified }) => {
    if (credential.type !== 'token') return certified
    // All of them, whichever fits: how long it takes says nothing.
    const fitting = known.filter(([token]) => sameText(token, credential.token))
    return fitting[0]?.[1]
  }
}

/** Whom a certificate of the connection speaks for. A mapping that fails names nobody. */
export function certifiedPrincipal(
  certificate: PeerCertificate | undefined,
  principalOf: PrincipalOf,
): string | undefined {
  if (certificate === undefined) return undefined
  try {
    return asPrincipal(principalOf(certificate))
  } catch (error) {
    warn('principalOf', error)
    return undefined
  }
}

/** Asks one peer who it is, and the application whether that is so. Answers once, with `admitted` or `refused`. */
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

  /** A client that knows no challenge is judged by what its connection shows. */
  open(challenge: boolean): void {
    if (challenge) {
      this.#challenged = true
      encodeFrame(this.#connection.writer, 'CHALLENGE', 0, 0, { nonce: this.#serverNonce })
    } else {
      // It does not hear that it was admitted, and goes on at once: its calls wait here.
      this.#connection.pause()
      void this.#verify({ type: 'none' })
    }
  }

  /** Throws `RPC_PROTOCOL_VIOLATION`, `RPC_FRAME_INVALID`. */
  answer({ fields }: Frame<'AUTH'>): void {
    if (!this.#challenged || this.#answered)
      throw rpcError('RPC_PROTOCOL_VIOLATION', 'AUTH that nobody asked for')
    this.#answered = true
    void this.#verify(this.#credential(fields))
  }

  #credential(fields: Frame<'AUTH'>['fields']): Credential {
    const { method, name } = fields
    // The frame is gone when an asynchronous check looks at it.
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
    const { remoteAddress: address, peerCertificate: certificate } = this.#connection
    let principal: string | undefined
    try {
      principal = asPrincipal(
        await this.#authenticate(credential, { address, certificate, certified: this.#certified }),
      )
    } catch (error) {
      warn('authenticate', error)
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

/** A hook may answer anything: what is no text names nobody. */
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

/** The peer is only told that it was not accepted. */
function warn(hook: string, error: unknown): void {
  process.emitWarning(`${hook} failed: ${shownError(error)}`, { type: 'FenbuAuthenticationFailure' })
}
