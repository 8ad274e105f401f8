import type { ByteStream } from '../../base/index.ts'
import type { Connection } from '../connection/connection.ts'
import type { ConnectionHandler, Protocol } from '../protocol.ts'

/** A protocol that a listener serves, with the factory of its handlers. */
export interface Service {
  readonly protocol: Protocol
  /**
   * True if the first bytes of a connection belong to this protocol, undefined if more are needed. Required only if the
   * port serves several protocols.
   */
  recognises?(bytes: Uint8Array): boolean | undefined
  accept(connection: Connection): ConnectionHandler
  /**
   * Accepts a connection that arrived while the listener was at a limit. Only for the protocols of members and operators,
   * which share a small reserve. Until the handler calls `established`, a newer socket may displace the connection.
   */
  acceptReserved?(connection: Connection): ConnectionHandler
  /** True if the other services need these connections to finish their work. A closing listener drains them last. */
  readonly drainsLast?: boolean
}

/** A protocol whose server reads the socket itself, such as HTTP. The listener's limits and drain timeout still apply. */
export interface SocketService {
  recognises(bytes: Uint8Array): boolean | undefined
  /** Takes over a paused socket, whose first bytes have been put back. */
  adopt(socket: ByteStream): void
}
