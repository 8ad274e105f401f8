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
}
