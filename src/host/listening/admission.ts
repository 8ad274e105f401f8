import type { Socket } from 'node:net'
import { peerGroup } from '../address.ts'
import { peerSocketsMax } from './descriptors.ts'

const PEER_SHARE = 0.25

/**
 * Default socket limit of one peer: a share of `socketsMax`, or of the available file descriptors if those are fewer.
 */
export function peerShareOf(socketsMax: number): number {
  return Math.ceil(PEER_SHARE * Math.min(socketsMax, peerSocketsMax))
}

/** Number of sockets of all listeners in this process. */
let socketsOfProcess = 0

/** Admission control: counts the sockets of a listener, and enforces the limits in total and for each peer. */
export class Admission {
  readonly #socketsMax: number
  readonly #socketsPerPeerMax: number
  readonly #sockets = new Set<Socket>()
  readonly #perPeer = new Map<string, number>()

  constructor(socketsMax: number, socketsPerPeerMax: number) {
    this.#socketsMax = socketsMax
    this.#socketsPerPeerMax = socketsPerPeerMax
  }

  /** All open sockets: those in a handshake, established connections, and those that are closing. */
  get sockets(): ReadonlySet<Socket> {
    return this.#sockets
  }

  /** Counts the socket until it closes; false if there are too many, in all or from its address. */
  admit(socket: Socket): boolean {
    const peer = peerGroup(socket.remoteAddress ?? 'unknown')
    const ofPeer = this.#perPeer.get(peer) ?? 0
    if (this.#sockets.size >= this.#socketsMax || ofPeer >= this.#socketsPerPeerMax) return false
    if (socketsOfProcess >= peerSocketsMax) return false
    socketsOfProcess++
    this.#sockets.add(socket)
    this.#perPeer.set(peer, ofPeer + 1)
    socket.once('close', () => this.#forget(socket, peer))
    return true
  }

  #forget(socket: Socket, peer: string): void {
    socketsOfProcess--
    this.#sockets.delete(socket)
    const left = (this.#perPeer.get(peer) ?? 1) - 1
    if (left === 0) this.#perPeer.delete(peer)
    else this.#perPeer.set(peer, left)
  }
}
