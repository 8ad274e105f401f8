import type { Socket } from 'node:net'
import { Watchdog } from '../connection/watchdog.ts'
import type { HostErrorCode } from '../errors.ts'
import { nodeDialWorld } from '../world.ts'

/**
 * An accepted socket that is not a connection yet: it is in the TLS handshake, or has not sent the bytes that identify
 * its protocol. It ends with exactly one call of `promote` or `refuse`.
 */
export class PendingConnection {
  /** The TCP socket, also after a TLS handshake. */
  readonly socket: Socket
  readonly #watchdog: Watchdog
  readonly #refused: (code: HostErrorCode) => void
  #ended = false
  #secured: boolean

  constructor(socket: Socket, tls: boolean, timeoutMs: number, refused: (code: HostErrorCode) => void) {
    this.socket = socket
    this.#secured = !tls
    this.#refused = refused
    this.#watchdog = Watchdog.ofHandshake(
      nodeDialWorld,
      timeoutMs,
      () => socket.bytesRead,
      () => this.refuse('HOST_HANDSHAKE_TIMEOUT'),
    )
    this.#watch(socket)
  }

  /** Records that the TLS handshake has completed. `socket` is the encrypted socket. */
  secured(socket: Socket): void {
    this.#secured = true
    this.#watch(socket)
  }

  /** Ends the pending state because the socket becomes a connection. Returns false if it was already refused. */
  promote(): boolean {
    if (this.#ended) return false
    this.#end()
    return true
  }

  refuse(code: HostErrorCode): void {
    if (this.#ended) return
    this.#end()
    this.socket.destroy()
    this.#refused(code)
  }

  /** Any error or end of the socket refuses only this peer. */
  #watch(socket: Socket): void {
    const lost = (): void => this.refuse(this.#secured ? 'HOST_CONNECTION_LOST' : 'HOST_TLS_FAILED')
    socket.on('error', lost)
    socket.once('end', lost)
    socket.once('close', lost)
  }

  #end(): void {
    this.#ended = true
    this.#watchdog.stop()
  }
}
