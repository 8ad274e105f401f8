import type { FenbuError } from '../../../platform/base/index.ts'
import type { Connection, ConnectionHandler } from '../../../platform/host/index.ts'
import { PACKAGE_VERSION } from '../../../platform/installation/index.ts'
import { PROTOCOL_HEADER, type ReplyErrorCode } from '../../../protocols/amqp/index.ts'
import type { Member } from '../../../protocols/consensus/index.ts'
import type { Tunnels } from '../../cluster/peers/index.ts'
import type { BrokerInstance } from '../broker-instance.ts'
import { logConnectionClosed } from '../close-log.ts'
import { type Peer, writeConnectionClose, writeConnectionStart } from '../core/index.ts'
import { forced, Relay } from './relay.ts'
import { encodeTunnelHeader } from './tunnel-header.ts'

export interface RoutedClientOwner {
  /** Called when the client has sent its protocol header and needs a route. */
  arrived(client: RoutedClient): void
  /** Called when the client needs the owner no longer: it is served locally, refused or gone. */
  left(client: RoutedClient): void
}

/**
 * An AMQP client of a cluster member. It waits after its protocol header until it is served by the local broker, relayed
 * to the leader, or refused.
 */
export class RoutedClient implements ConnectionHandler {
  readonly peer: Peer
  /** True if another member relayed the client here. It is never relayed again. */
  readonly isTunnelled: boolean
  readonly sinceMs: number
  /** The member to which the client is relayed, or is about to be. */
  leader: Member | undefined
  /** The reason why the last attempt to reach the leader failed. */
  problem: string | undefined
  readonly #connection: Connection
  readonly #owner: RoutedClientOwner
  #hasSentHeader = false
  #handler: ConnectionHandler | undefined

  constructor(
    connection: Connection,
    peer: Peer,
    isTunnelled: boolean,
    nowMs: number,
    owner: RoutedClientOwner,
  ) {
    this.#connection = connection
    this.peer = peer
    this.isTunnelled = isTunnelled
    this.sinceMs = nowMs
    this.#owner = owner
  }

  serveHere(instance: BrokerInstance): void {
    this.#owner.left(this)
    this.#continueWith(instance.accept(this.#connection, this.peer))
  }

  relayTo(leader: Member, tunnels: Tunnels): void {
    const route = { ...leader }
    const waitAgain = (problem: string): void => {
      if (this.leader !== route) return
      this.leader = undefined
      this.#handler = undefined
      this.problem = problem
      this.#connection.pause()
    }
    const opened = (tunnel: Connection): ConnectionHandler => {
      const relay = new Relay(this.#connection, this.peer, tunnel, () =>
        waitAgain('it closed the connection'),
      )
      if (this.leader === route) this.#continueWith(relay)
      else tunnel.end()
      return relay.upstream
    }
    this.leader = route
    tunnels
      .open(leader, encodeTunnelHeader({ client: this.peer }), opened)
      .catch((error: Error) => waitAgain(error.message))
  }

  /** Gives up the relay. A client that the leader has not answered yet waits for another route. */
  abortRelay(reason: string): void {
    if (this.#handler instanceof Relay) this.#handler.abort(reason)
    else this.leader = undefined
  }

  /** Starts the handshake and ends it with the error, because clients show the reason only in `connection.close`. */
  refuse(error: FenbuError<ReplyErrorCode>): void {
    const connection = this.#connection
    this.#owner.left(this)
    this.leader = undefined
    logConnectionClosed(this.peer, error)
    writeConnectionStart(connection.writer, this.peer, PACKAGE_VERSION, 0)
    this.#handler = {
      frame: () => {
        writeConnectionClose(connection.writer, error)
        connection.end()
      },
      closed: () => undefined,
    }
    connection.resume()
  }

  // ConnectionHandler

  frame(bytes: Uint8Array, start: number, end: number): void {
    if (this.#handler) this.#handler.frame(bytes, start, end)
    else if (PROTOCOL_HEADER.every((byte, at) => bytes[start + at] === byte)) {
      this.#hasSentHeader = true
      this.#connection.pause()
      this.#owner.arrived(this)
    } else {
      this.refused()
      this.#connection.end()
    }
  }

  batchEnd(): void {
    this.#handler?.batchEnd?.()
  }

  writable(): void {
    this.#handler?.writable?.()
  }

  refused(error?: FenbuError): void {
    if (this.#handler && error) this.#handler.refused?.(error)
    else this.#connection.writer.bytes(PROTOCOL_HEADER)
  }

  drain(): void {
    this.#handler?.drain?.()
    if (!this.#hasSentHeader) this.#connection.end()
    else if (this.#handler === undefined) this.refuse(forced('this server is shutting down'))
  }

  closed(reason: FenbuError): void {
    this.leader = undefined
    this.#owner.left(this)
    this.#handler?.closed(reason)
  }

  #continueWith(handler: ConnectionHandler): void {
    this.#handler = handler
    this.#connection.resume()
    handler.frame(PROTOCOL_HEADER, 0, PROTOCOL_HEADER.length)
    handler.batchEnd?.()
  }
}
