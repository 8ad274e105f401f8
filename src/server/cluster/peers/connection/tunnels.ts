import type { FenbuError } from '../../../../platform/base/index.ts'
import {
  type Connection,
  type ConnectionHandler,
  type DialWorld,
  dial,
  type Protocol,
  parseAddress,
  prefacedProtocol,
  type Service,
} from '../../../../platform/host/index.ts'
import type { Member, NodeId } from '../../../../protocols/consensus/index.ts'
import { clusterError } from '../../errors.ts'
import { InboundConnection } from './inbound-connection.ts'
import { type LocalPeer, OutboundConnection } from './outbound-connection.ts'
import { peerProtocol } from './peer-frames.ts'
import type { ResolvedPeerOptions } from './peer-options.ts'

/** The protocol that runs inside a tunnel. None of its frames may begin with the byte 0 or the letter F. */
export interface TunnelledProtocol extends Protocol {
  /** The seven letters of the tunnel's preface, beginning with F. */
  readonly letters: string
}

/** The accepting side's callback. `header` is the data that the connecting side passed to `open`. */
export type TunnelListener = (connection: Connection, header: Uint8Array) => ConnectionHandler

const LETTER_F = 0x46
/** Idle timeout of an accepted tunnel until the inner protocol sets its own. */
const FIRST_IDLE_MS = 10_000

/**
 * Connections between members that carry another protocol. A tunnel begins with its own preface, the peer handshake and
 * one header. After that it carries the inner frames unchanged, with TCP's flow control.
 */
export class Tunnels {
  readonly #name: string
  readonly #protocol: ReturnType<typeof prefacedProtocol>
  readonly #local: LocalPeer
  readonly #world: DialWorld
  readonly #options: ResolvedPeerOptions
  /** The open tunnels in both directions, with the member at the other end. */
  readonly #open = new Map<Connection, string>()

  constructor(inner: TunnelledProtocol, local: LocalPeer, world: DialWorld, options: ResolvedPeerOptions) {
    const outer = prefacedProtocol(`${inner.name} tunnel`, inner.letters, 1, peerProtocol.servedBy!)
    this.#name = inner.name
    this.#protocol = {
      ...outer,
      frameLength: (bytes, start, end) => {
        if (bytes[start] === LETTER_F) return outer.preface.length
        return (bytes[start] === 0 ? outer : inner).frameLength(bytes, start, end)
      },
    }
    this.#local = local
    this.#world = world
    this.#options = options
  }

  /** Accepts tunnels from holders of the cluster's credentials. */
  service(accept: TunnelListener): Service {
    const protocol = this.#protocol
    return {
      protocol,
      recognises: protocol.recognises,
      accept: (connection) => this.#accept(connection, accept),
    }
  }

  /**
   * Opens a tunnel. `opened` is called once the member has authenticated itself, and returns the handler of the inner
   * frames. Rejects with `HOST_…` or `CLUSTER_…` if that does not happen.
   */
  async open(
    { id, address }: Member,
    header: Uint8Array,
    opened: (connection: Connection) => ConnectionHandler,
  ): Promise<void> {
    const { connectTimeoutMs, idleTimeoutMs } = this.#options
    const { tls } = this.#local.credentials
    // The inner protocol may stop reading for any time. A member that hangs is detected by `lost`.
    const limits = { handshakeTimeoutMs: idleTimeoutMs, unsentTimeoutMs: 0 }
    const options = { connectTimeoutMs, connection: limits, ...(tls && { tls }) }
    const connection = await dial(parseAddress(address), this.#protocol, options, this.#world)
    await new Promise<void>((resolve, reject) => {
      const outbound = new OutboundConnection(connection, 'admin', this.#local, {
        welcomed: (nodeId) => {
          if (nodeId !== id)
            throw clusterError('CLUSTER_NODE_REPLACED', `${address} is node ${nodeId}, not member ${id}`)
        },
        opened: () => {
          connection.established(0)
          outbound.request(this.#name, header, () => undefined)
          this.#open.set(connection, id)
          handler.inner = opened(connection)
          resolve()
        },
        closed: reject,
      })
      const handler = new SwitchingHandler(outbound, () => this.#open.delete(connection))
      connection.writer.bytes(this.#protocol.preface)
      outbound.begin(handler)
    })
  }

  /** Closes the tunnels to and from a member whose peer connection has failed. */
  lost(peer: NodeId): void {
    for (const [connection, id] of [...this.#open])
      if (id === peer) connection.destroy(clusterError('CLUSTER_UNKNOWN', `member ${peer} is unreachable`))
  }

  #accept(connection: Connection, accept: TunnelListener): ConnectionHandler {
    const violation = (what: string): never => {
      throw clusterError('CLUSTER_PROTOCOL_VIOLATION', `a tunnel must begin with ${what}`)
    }
    const inbound = new InboundConnection(
      connection,
      this.#local,
      {
        admit: () => violation('a hello of the kind admin'),
        message: () => violation('a header'),
        request: ({ nodeId }, _name, header) => {
          this.#open.set(connection, nodeId)
          handler.inner = accept(connection, header)
        },
        pinged: () => violation('a header'),
        refused: () => undefined,
        disconnected: () => undefined,
      },
      FIRST_IDLE_MS,
    )
    const preface: ConnectionHandler = {
      frame: (bytes, start, end) => {
        if (!this.#protocol.isPreface(bytes, start, end)) violation('its preface, version 1')
        handler.inner = inbound
      },
      closed: () => undefined,
    }
    const handler = new SwitchingHandler(preface, () => this.#open.delete(connection))
    return handler
  }
}

/** Passes a connection's events to the handler of its current phase. */
class SwitchingHandler implements ConnectionHandler {
  inner: ConnectionHandler
  readonly #gone: () => void

  constructor(first: ConnectionHandler, gone: () => void) {
    this.inner = first
    this.#gone = gone
  }

  frame(bytes: Uint8Array, start: number, end: number): void {
    this.inner.frame(bytes, start, end)
  }

  batchEnd(): void {
    this.inner.batchEnd?.()
  }

  writable(): void {
    this.inner.writable?.()
  }

  refused(error: FenbuError): void {
    this.inner.refused?.(error)
  }

  drain(): void {
    this.inner.drain?.()
  }

  closed(reason: FenbuError): void {
    this.#gone()
    this.inner.closed(reason)
  }
}
