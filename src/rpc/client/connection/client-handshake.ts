import { errorMessage, type FenbuError } from '../../../platform/base/index.ts'
import type { Connection } from '../../../platform/host/index.ts'
import {
  type Agreement,
  agree,
  encodeFrame,
  FEATURE_BITS,
  type Frame,
  type FrameName,
  type Hello,
  PREFACE,
  rpcError,
} from '../../core/index.ts'
import { type AuthAnswer, answerChallenge, type ClientCredentials, checkUnchallenged } from './credentials.ts'

/** The events that a handshake reports to its connection. */
export interface HandshakeOwner {
  /** The handshake is complete: the protocol is negotiated and the server has admitted this client. */
  agreed(agreement: Agreement): void
  destroy(reason: FenbuError): void
}

/** The client side of the handshake: negotiates version, codec and features, and authenticates if challenged. */
export class ClientHandshake {
  readonly #connection: Connection
  readonly #hello: Hello
  readonly #credentials: ClientCredentials | undefined
  readonly #owner: HandshakeOwner
  #agreement: Agreement | undefined
  #complete = false
  #challenged = false
  #answer: AuthAnswer | undefined

  constructor(
    connection: Connection,
    hello: Hello,
    credentials: ClientCredentials | undefined,
    owner: HandshakeOwner,
  ) {
    this.#connection = connection
    this.#hello = hello
    this.#credentials = credentials
    this.#owner = owner
  }

  /** The negotiated parameters, available even before the server has admitted this client. */
  get agreement(): Agreement | undefined {
    return this.#agreement
  }

  begin(): void {
    this.#connection.writer.bytes(PREFACE)
    encodeFrame(this.#connection.writer, 'HELLO', 0, 0, this.#hello)
  }

  /** True if the server may send this frame now. */
  permits(name: FrameName): boolean {
    if (this.#complete || name === 'HELLO' || name === 'GOAWAY') return true
    return this.#agreement !== undefined && (name === 'CHALLENGE' || name === 'ADMIT')
  }

  /** Handles a handshake frame. Throws `RPC_PROTOCOL_VIOLATION` or a negotiation error. */
  frame(frame: Frame<'HELLO'> | Frame<'CHALLENGE'> | Frame<'ADMIT'>): void {
    if (frame.name === 'HELLO') this.#onHello(frame.fields)
    else if (frame.name === 'CHALLENGE') this.#challenge(new Uint8Array(frame.fields.nonce))
    else this.#admitted(frame.fields.proof)
  }

  #onHello(peer: Hello): void {
    if (this.#agreement !== undefined) throw rpcError('RPC_PROTOCOL_VIOLATION', 'HELLO twice')
    const agreement = agree(this.#hello, peer, 'client')
    this.#agreement = agreement
    if ((agreement.features & FEATURE_BITS.authentication) !== 0) return
    checkUnchallenged(this.#credentials)
    this.#end(agreement)
  }

  #challenge(nonce: Uint8Array): void {
    if (this.#complete || this.#challenged) throw rpcError('RPC_PROTOCOL_VIOLATION', 'CHALLENGE twice')
    this.#challenged = true
    answerChallenge(this.#credentials, nonce).then(
      (answer) => {
        if (this.#connection.closed) return
        this.#answer = answer
        encodeFrame(this.#connection.writer, 'AUTH', 0, 0, answer.fields)
      },
      (error: unknown) => this.#owner.destroy(withoutCredentials(error)),
    )
  }

  #admitted(proof: Uint8Array): void {
    if (this.#complete || this.#agreement === undefined || this.#answer === undefined)
      throw rpcError('RPC_PROTOCOL_VIOLATION', 'ADMIT without AUTH')
    this.#answer.check(proof)
    this.#end(this.#agreement)
  }

  #end(agreement: Agreement): void {
    this.#complete = true
    this.#owner.agreed(agreement)
  }
}

function withoutCredentials(cause: unknown): FenbuError {
  const why = errorMessage(cause)
  return rpcError('RPC_UNAUTHENTICATED', `this client could not obtain its credentials: ${why}`, { cause })
}
