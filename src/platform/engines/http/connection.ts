import type { Socket } from 'node:net'
import type { buildConnector, Dispatcher } from 'undici'
import Client from 'undici/lib/dispatcher/client.js'
import { onAbort } from '../../base/index.ts'

export interface ConnectionRequest extends Dispatcher.DispatchOptions {
  readonly signal: AbortSignal
}

/** Starts a socket for a connection, and calls `done` when it is ready or has failed. */
export type Dial = (
  connection: Connection,
  target: buildConnector.Options,
  done: buildConnector.Callback,
) => Socket

/**
 * One connection of a pool. undici cannot cancel a socket that is still connecting, which would keep the process alive and
 * occupy its place in the pool. So this class ends the attempt together with the request that needs it.
 */
export class Connection extends Client {
  readonly #dial: Dial
  /** Of the current request. The pool passes only one at a time. */
  #signal: AbortSignal | undefined

  constructor(origin: URL, options: Client.Options, dial: Dial) {
    super(origin, { ...options, connect: (target, done) => this.#connect(target, done) })
    this.#dial = dial
  }

  override dispatch(request: ConnectionRequest, handler: Dispatcher.DispatchHandler): boolean {
    this.#signal = request.signal
    return super.dispatch(request, handler)
  }

  #connect(target: buildConnector.Options, done: buildConnector.Callback): void {
    const socket = this.#dial(this, target, (...result) => {
      removeListener()
      done(...result)
    })
    const removeListener = onAbort(this.#signal, () => socket.destroy(new Error('the request was aborted')))
  }
}
