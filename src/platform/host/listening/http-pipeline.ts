import type { ServerResponse } from 'node:http'
import type { Socket } from 'node:net'

/** Maximum number of pipelined requests on one connection. Exceeding it closes the connection. */
const REQUESTS_MAX = 32

/**
 * Serves the pipelined requests of one connection one at a time, so that a peer that sends ahead and never reads cannot
 * make the server buffer all responses. When the socket closes, Node closes only the first pending response; this class
 * closes the others.
 */
export class HttpPipeline {
  readonly #socket: Socket
  readonly #waiting = new Map<ServerResponse, () => void>()

  constructor(socket: Socket) {
    this.#socket = socket
    socket.once('close', () => {
      const responses = [...this.#waiting.keys()]
      this.#waiting.clear()
      for (const response of responses) {
        response.destroy()
        response.emit('close')
      }
    })
  }

  /** Calls `serve` once the earlier responses have finished. Returns false if too many are pending. */
  add(response: ServerResponse, serve: () => void): boolean {
    if (this.#waiting.size >= REQUESTS_MAX) return false
    this.#waiting.set(response, serve)
    response.once('close', () => {
      if (this.#waiting.delete(response) && this.#socket.writable) this.#serveNext()
    })
    if (this.#waiting.size === 1 && this.#socket.writable) serve()
    return true
  }

  #serveNext(): void {
    for (const serve of this.#waiting.values()) {
      serve()
      return
    }
  }
}
