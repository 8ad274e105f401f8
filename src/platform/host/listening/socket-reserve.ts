import type { Socket } from 'node:net'
import { claimDescriptors, peerSocketsMax } from './descriptors.ts'

/** Largest share of the sockets' descriptors for one reserve. */
const DESCRIPTOR_SHARE = 1 / 4

interface Entry {
  readonly peer: string
  isAuthenticated: () => boolean
}

/**
 * Room for a few sockets above a listener's limits, so that clients cannot lock out members and operators. A socket
 * enters before its protocol is known. When the reserve is full, the address with the most unauthenticated sockets loses
 * its oldest one, so idle sockets cannot hold the reserve, and a flood from one address displaces only itself.
 */
export class SocketReserve {
  /** In order of arrival. */
  readonly #entries = new Map<Socket, Entry>()
  #size = 0
  #release: (() => void) | undefined

  /** Sets descriptors aside for `size` sockets, or for fewer if the process has few. Until then it admits nothing. */
  open(size: number): void {
    this.#size = Math.min(size, Math.floor(DESCRIPTOR_SHARE * peerSocketsMax))
    this.#release = claimDescriptors(this.#size)
  }

  close(): void {
    this.#release?.()
    this.#release = undefined
    this.#size = 0
  }

  has(socket: Socket): boolean {
    return this.#entries.has(socket)
  }

  /** False if authenticated connections fill the reserve. */
  admit(socket: Socket, peer: string): boolean {
    if (this.#entries.size >= this.#size && !this.#evict()) return false
    this.#entries.set(socket, { peer, isAuthenticated: () => false })
    socket.once('close', () => this.#entries.delete(socket))
    return true
  }

  /** Exempts a socket from eviction while `isAuthenticated` returns true. */
  protect(socket: Socket, isAuthenticated: () => boolean): void {
    const entry = this.#entries.get(socket)
    if (entry) entry.isAuthenticated = isAuthenticated
  }

  #evict(): boolean {
    const byPeer = new Map<string, Socket[]>()
    for (const [socket, { peer, isAuthenticated }] of this.#entries)
      if (!isAuthenticated()) byPeer.set(peer, [...(byPeer.get(peer) ?? []), socket])
    const oldest = [...byPeer.values()].sort((a, b) => b.length - a.length)[0]?.[0]
    if (oldest === undefined) return false
    this.#entries.delete(oldest)
    oldest.destroy()
    return true
  }
}
