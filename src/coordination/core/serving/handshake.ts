import { ByteReader } from '../../../bytes/index.ts'
import { coordinationError } from '../errors.ts'
import type { Session } from '../session.ts'
import { type ConnectRequest, PASSWORD_BYTES, readConnectRequest } from '../wire/handshake.ts'
import type { ClientLink } from './client-link.ts'
import type { Coordinator } from './coordinator.ts'
import { WORD_BYTES, wordAt } from './four-letter-words.ts'
import type { Replies } from './replies.ts'
import type { Refusal } from './server-statistics.ts'
import type { SessionOwner } from './session-owner.ts'

const FRAME_LENGTH_BYTES = 4

/** A connection whose first packet has come. */
interface ConnectingClient extends SessionOwner {
  /** It still waits for its session. */
  readonly isJoining: boolean
}

/** The first packet of a connection and the answer to it: a four-letter word, a session, or none. */
export class Handshake {
  /** This server is cut off from the others, and the client content with what it has. */
  isReadOnly = false
  readonly #client: ConnectingClient
  readonly #connection: ClientLink
  readonly #coordinator: Coordinator
  readonly #replies: Replies
  /** The client's handshake had the readOnly byte, and so must the answer. */
  #knowsReadOnly = false

  constructor(client: ConnectingClient, connection: ClientLink, coordinator: Coordinator, replies: Replies) {
    this.#client = client
    this.#connection = connection
    this.#coordinator = coordinator
    this.#replies = replies
  }

  /** Ends, now or later, with `welcome` or `turnAway` of the applicant, or with the end of its connection. */
  begin(bytes: Uint8Array, start: number, end: number): void {
    const coordinator = this.#coordinator
    const word = end - start === WORD_BYTES ? wordAt(bytes, start, end) : undefined
    if (word !== undefined) {
      this.#connection.writer.utf8(coordinator.answerWord(word))
      this.#client.dismiss()
      return
    }
    const request = readConnectRequest(new ByteReader(bytes, start + FRAME_LENGTH_BYTES, end))
    this.#knowsReadOnly = request.readOnly !== undefined
    if (!coordinator.isServing) this.#whilePartitioned(request)
    else if (request.sessionId === 0n && coordinator.isFull) this.#tooManySessions()
    else if (!coordinator.logins.begin(this.#connection.remoteHost)) this.#refuse('too_many_logins')
    else if (coordinator.isAhead(request.lastZxidSeen)) this.#catchUp(request)
    else coordinator.join(this.#client, request)
  }

  grant({ timeoutMs, id, password }: Session): void {
    // Nobody ends a session here while this server is cut off: whoever is silent is gone.
    this.#connection.established(this.isReadOnly ? timeoutMs : 0)
    this.#answer(timeoutMs, id, password)
  }

  /** No such session, or not with that password: a time-out of 0 says so. */
  deny(): void {
    this.#answer(0, 0n, new Uint8Array(PASSWORD_BYTES))
    this.#refuse('session_or_password')
  }

  /** Whoever has seen more than this server knows must not see less. It may only be late. */
  #catchUp({ password, ...rest }: ConnectRequest): void {
    // The bytes are the connection's, which goes on using them.
    const request = { ...rest, password: password && new Uint8Array(password) }
    this.#coordinator.proposer.barrier((failure) => {
      if (!this.#client.isJoining) return
      if (failure !== undefined || this.#coordinator.isAhead(request.lastZxidSeen))
        this.#refuse('client_ahead')
      else this.#coordinator.join(this.#client, request)
    })
  }

  /** Without an answer, so that the client tries another server, unless it asked to be let in all the same. */
  #whilePartitioned(request: ConnectRequest): void {
    const session = this.#coordinator.admitReader(this.#client, request)
    if (session === undefined) this.#refuse('server_cut_off')
    else if (!this.#coordinator.logins.begin(this.#connection.remoteHost)) this.#refuse('too_many_logins')
    else {
      this.isReadOnly = true
      this.#client.attach(session)
    }
  }

  /** Without an answer, like ZooKeeper when it has too many connections: the client tries another server, or later. */
  #tooManySessions(): void {
    const { maxSessions } = this.#coordinator.options
    const what = `${this.#connection.remoteAddress} asks for a session, and there are ${maxSessions} (maxSessions)`
    this.#connection.destroy(coordinationError('COORDINATION_TOO_MANY_SESSIONS', what))
  }

  #refuse(why: Refusal): void {
    this.#coordinator.statistics.refuse(why)
    this.#client.dismiss()
  }

  #answer(timeoutMs: number, sessionId: bigint, password: Uint8Array): void {
    const readOnly = this.#knowsReadOnly ? this.isReadOnly : undefined
    this.#replies.handshake({ protocolVersion: 0, timeoutMs, sessionId, password, readOnly })
  }
}
