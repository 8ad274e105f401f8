import type { Socket } from 'node:net'
import { log } from '../../telemetry/index.ts'
import { peerGroup } from '../address.ts'
import { nodeClock } from '../world.ts'
import { countSocket, hasFreeDescriptor, peerSocketsMax } from './descriptors.ts'
import { SocketReserve } from './socket-reserve.ts'

const PEER_SHARE = 0.25
/** Shortest time between two log records of a listener that is at a limit, in ms. */
const LOG_GAP_MS = 60_000

/**
 * Default socket limit of one peer: a share of `socketsMax`, or of the available file descriptors if those are fewer.
 */
export function peerShareOf(socketsMax: number): number {
  return Math.ceil(PEER_SHARE * Math.min(socketsMax, peerSocketsMax))
}

/** Admission control: counts the sockets of a listener, and enforces the limits in total and for each peer. */
export class Admission {
  /** Takes the sockets that arrive while a limit is reached. */
  readonly reserve: SocketReserve = new SocketReserve()
  readonly #socketsMax: number
  readonly #socketsPerPeerMax: number
  readonly #sockets = new Set<Socket>()
  readonly #perPeer = new Map<string, number>()
  /** Number of sockets that count toward the limits. */
  #counted = 0
  #loggedMs = Number.NEGATIVE_INFINITY

  constructor(socketsMax: number, socketsPerPeerMax: number) {
    this.#socketsMax = socketsMax
    this.#socketsPerPeerMax = socketsPerPeerMax
  }

  /** All open sockets: those in a handshake, established connections, and those that are closing. */
  get sockets(): ReadonlySet<Socket> {
    return this.#sockets
  }

  /** Counts the socket until it closes. False if it is above a limit, and the reserve has no room for it. */
  admit(socket: Socket): boolean {
    const peer = peerGroup(socket.remoteAddress ?? 'unknown')
    const limit = this.#reachedLimit(peer)
    if (limit === undefined) this.#count(socket, peer)
    else {
      this.#log(socket, limit)
      if (!this.reserve.admit(socket, peer)) return false
    }
    this.#sockets.add(socket)
    socket.once('close', () => this.#sockets.delete(socket))
    return true
  }

  #reachedLimit(peer: string): string | undefined {
    if (this.#counted >= this.#socketsMax) return `${this.#socketsMax} connections`
    if ((this.#perPeer.get(peer) ?? 0) >= this.#socketsPerPeerMax)
      return `${this.#socketsPerPeerMax} connections from one address`
    return hasFreeDescriptor() ? undefined : `${peerSocketsMax} file descriptors for sockets`
  }

  #count(socket: Socket, peer: string): void {
    countSocket(socket)
    this.#counted++
    this.#perPeer.set(peer, (this.#perPeer.get(peer) ?? 0) + 1)
    socket.once('close', () => {
      this.#counted--
      const left = this.#perPeer.get(peer)! - 1
      if (left === 0) this.#perPeer.delete(peer)
      else this.#perPeer.set(peer, left)
    })
  }

  #log({ localPort: port, remoteAddress: client }: Socket, limit: string): void {
    const nowMs = nodeClock.monotonicMs()
    if (nowMs - this.#loggedMs < LOG_GAP_MS) return
    this.#loggedMs = nowMs
    log('connections.limited', { port, limit, client })
  }
}
