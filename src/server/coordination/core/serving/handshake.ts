import { ByteReader } from '../../../../platform/bytes/index.ts'
import {
  type ConnectRequest,
  coordinationError,
  PASSWORD_BYTES,
  readConnectRequest,
} from '../../../../protocols/zookeeper/index.ts'
import type { Session } from '../../../../protocols/zookeeper/internal.ts'
import type { ClientLink } from './client-link.ts'
import type { Coordinator } from './coordinator.ts'
import { WORD_BYTES, wordAt } from './four-letter-words.ts'
import type { Replies } from './replies.ts'
import type { Refusal } from './server-statistics.ts'
import type { SessionOwner } from './session-owner.ts'

const FRAME_LENGTH_BYTES = 4

/** A connection whose first packet has arrived. */
interface ConnectingClient extends SessionOwner {
  /** True while it waits for its session. */
  readonly isJoining: boolean
}

/** Handles the first packet of a connection: a four-letter word or a ConnectRequest. */
export class Handshake {
  /** True if the server is partitioned and the client accepted read-only mode. */
  isReadOnly = false
  readonly #client: ConnectingClient
  readonly #connection: ClientLink
  readonly #coordinator: Coordinator
  readonly #replies: Replies
  /** True if the request had the readOnly byte, which the response must then have too. */
  #knowsReadOnly = false

  constructor(client: ConnectingClient, connection: ClientLink, coordinator: Coordinator, replies: Replies) {
    this.#client = client
    this.#connection = connection
    this.#coordinator = coordinator
    this.#replies = replies
  }

  /** Ends, now or later, in the client's `attach` or `denySession`, or by closing the connection. */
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
    // A partitioned server cannot expire sessions, so it uses an idle timeout instead.
    // The password follows the handshake.
    this.#connection.established(this.isReadOnly ? timeoutMs : 0, false)
    this.#answer(timeoutMs, id, password)
  }

  /** Rejects an unknown session or a wrong password, which the protocol signals with a timeout of 0. */
  deny(): void {
    this.#answer(0, 0n, new Uint8Array(PASSWORD_BYTES))
    this.#refuse('session_or_password')
  }

  /**
   * A client that has seen a later zxid must not see older state. The server may only be lagging, so it catches up
   * first.
   */
  #catchUp({ password, ...rest }: ConnectRequest): void {
    // The password is copied because the connection reuses its read buffer.
    const request = { ...rest, password: password && new Uint8Array(password) }
    this.#coordinator.proposer.barrier((failure) => {
      if (!this.#client.isJoining) return
      if (failure !== undefined) this.#refuse('client_ahead')
      else if (this.#coordinator.isAhead(request.lastZxidSeen)) this.#refuseAfterDataLoss(request)
      else this.#coordinator.join(this.#client, request)
    })
  }

  /** Closes without a response, as ZooKeeper does. The session may be alive on another address of the client's list. */
  #refuseAfterDataLoss({ lastZxidSeen }: ConnectRequest): void {
    this.#coordinator.connectionRefused(
      this.#connection.remoteAddress,
      `the client has seen zxid 0x${lastZxidSeen.toString(16)}, which this server has not reached: the server has lost ` +
        'its data or belongs to another cluster; restore its data, or restart the client',
    )
    this.#refuse('client_ahead')
  }

  /** Closes without a response, so that the client tries another server, unless the client accepts read-only mode. */
  #whilePartitioned(request: ConnectRequest): void {
    const session = this.#coordinator.admitReader(this.#client, request)
    if (session === undefined) this.#refuse('server_cut_off')
    else if (!this.#coordinator.logins.begin(this.#connection.remoteHost)) this.#refuse('too_many_logins')
    else {
      this.isReadOnly = true
      this.#client.attach(session)
    }
  }

  /** Closes without a response, as ZooKeeper does with too many connections. The client retries elsewhere or later. */
  #tooManySessions(): void {
    const { maxSessions } = this.#coordinator.options
    const what = `${this.#connection.remoteAddress} requested a session, but the limit is ${maxSessions} (maxSessions or --max-sessions)`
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
