import type { Socket } from 'node:net'
import { CloseDeadline } from '../../platform/base/index.ts'
import { linger, nodeTimers, nodeUnrefTimers } from '../../platform/host/index.ts'

/**
 * The sockets that fenbu has opened for a database driver. A driver closes only its half of a connection, and
 * waits for the server to close the other half, which a silent server never does.
 */
export class OwnedSockets {
  readonly #open = new Set<Socket>()
  #bytesOfClosed = 0
  readonly #deadline = new CloseDeadline(nodeTimers, () => this.bytesRead)

  get bytesRead(): number {
    return [...this.#open].reduce((sum, socket) => sum + socket.bytesRead, this.#bytesOfClosed)
  }

  /** Left out of the declarations, which must compile without `@types/node`. @internal */
  add(socket: Socket): Socket {
    this.#open.add(socket)
    // The driver reports errors, but with TLS it may listen only to the socket that wraps this one.
    socket.on('error', () => {})
    return socket.once('close', () => {
      this.#open.delete(socket)
      this.#bytesOfClosed += socket.bytesRead
    })
  }

  /**
   * Waits for the driver's `ending` like `CloseDeadline.wait`. Afterwards no socket keeps the process alive.
   * Never rejects, because a connection that fails to end is closed too.
   */
  async close(ending: Promise<unknown>, silentMs = 0): Promise<void> {
    let hasEnded = false
    const ended = Promise.allSettled([ending]).then(() => {
      hasEnded = true
    })
    await this.#deadline.wait(ended, silentMs)

    for (const socket of this.#open) {
      // The driver's last message may not have left yet. Without it, the server logs an aborted connection.
      if (hasEnded && !socket.connecting) linger(socket.unref(), () => 0, nodeUnrefTimers)
      else socket.destroy(abandoned())
    }
  }

  /** Also ends the connections that are still opening. */
  destroy(): void {
    for (const socket of this.#open) socket.destroy(abandoned())
  }
}

function abandoned(): Error {
  return new Error('the client was closed while the server did not answer')
}
