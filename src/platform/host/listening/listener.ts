import { createServer, type Server } from 'node:net'
import { runDetached } from '../../async-context/index.ts'
import { wholeNumberOption, withReloadAdvice } from '../../base/index.ts'
import { type Address, formatAddress } from '../address.ts'
import { Connection } from '../connection/connection.ts'
import type { ConnectionOptions } from '../connection/options.ts'
import { hostError } from '../errors.ts'
import type { Protocol } from '../protocol.ts'
import type { TlsOptions } from '../tls.ts'
import { nodeTimers } from '../world.ts'
import { Acceptor, type ListenerStatistics } from './acceptor.ts'
import { type ListenerOptions, resolveListenerOptions } from './listener-options.ts'

export interface ListenerCloseOptions {
  /** Time for the work in flight to finish, in ms. Then the remaining connections are aborted. Default 10,000. */
  readonly drainTimeoutMs?: number
  /** The abort also waits for this, so that a protocol can first write its last answers. It must not reject. */
  readonly lastAnswers?: Promise<void> | undefined
}

const DRAIN_TIMEOUT_MS_DEFAULT = 10_000

/**
 * The TCP listener of all fenbu servers. It accepts connections of one or several protocols on a port, and drains them
 * on close.
 */
export class Listener {
  readonly address: Address
  readonly #server: Server
  readonly #acceptor: Acceptor
  #closing: Promise<void> | undefined

  private constructor(address: Address, server: Server, acceptor: Acceptor) {
    this.address = address
    this.#server = server
    this.#acceptor = acceptor
  }

  /** Throws OPTION_*, HOST_EXPOSED, HOST_TLS_INVALID, HOST_ADDRESS_IN_USE and HOST_LISTEN_FAILED. */
  static async open(options: ListenerOptions): Promise<Listener> {
    const resolved = resolveListenerOptions(options)
    const acceptor = new Acceptor(resolved)
    const server = createServer({ noDelay: true }, acceptor.accept)
    await listen(server, resolved)
    acceptor.start()
    const bound = server.address()
    const port = bound !== null && typeof bound === 'object' ? bound.port : resolved.port
    return new Listener({ host: resolved.host, port }, server, acceptor)
  }

  get connections(): ReadonlySet<Connection> {
    return this.#acceptor.connections
  }

  get statistics(): ListenerStatistics {
    return this.#acceptor.statistics
  }

  /** Replaces the certificate, key and authority of a TLS listener for new connections. Throws HOST_TLS_INVALID. */
  setTls(tls: TlsOptions): void {
    this.#acceptor.setTls(tls)
  }

  /**
   * The client's end of a connection to this listener from its own process, without a socket: the same frames, limits
   * and drain. The caller calls `start` on it. It counts as none of `maxConnections`. Throws `HOST_CONNECT_FAILED` once
   * this closes, OPTION_*.
   */
  connectInProcess(protocol: Protocol, options: ConnectionOptions = {}): Connection {
    return new Connection(this.#acceptor.acceptInProcess(protocol), protocol, options)
  }

  /**
   * Stops accepting, lets each connection finish its work in flight, and aborts those that exceed `drainTimeoutMs`.
   * Pending connections are closed at once. Resolves when all have closed. `dependents` is the drain of other listeners
   * whose work needs this listener's services with `drainsLast`.
   */
  close(options: ListenerCloseOptions = {}, dependents?: Promise<unknown>): Promise<void> {
    const { drainTimeoutMs, lastAnswers } = options
    const limitMs = wholeNumberOption('close', 'drainTimeoutMs', drainTimeoutMs, DRAIN_TIMEOUT_MS_DEFAULT, 0)
    this.#closing ??= this.#drain(limitMs, lastAnswers, dependents)
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #drain(
    limitMs: number,
    lastAnswers: Promise<void> | undefined,
    dependents: Promise<unknown> | undefined,
  ): Promise<void> {
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()))
    const cut = nodeTimers.after(limitMs, async () => {
      await lastAnswers
      this.#acceptor.abort()
    })
    try {
      await Promise.all([closed, this.#acceptor.drain(dependents)])
    } finally {
      cut.cancel()
    }
  }
}

/** Resolves once the server listens. Throws HOST_ADDRESS_IN_USE and HOST_LISTEN_FAILED. @internal */
export function listen(server: Server, address: Address): Promise<void> {
  return new Promise((resolve, reject) => {
    const failed = (cause: NodeJS.ErrnoException): void => {
      const code = cause.code === 'EADDRINUSE' ? 'HOST_ADDRESS_IN_USE' : 'HOST_LISTEN_FAILED'
      const advice = ADVICE[cause.code ?? ''] ?? cause.message
      reject(hostError(code, `cannot listen on ${formatAddress(address)}: ${advice}`, { cause }))
    }
    server.once('error', failed)
    const listening = (): void => {
      server.off('error', failed)
      // A failed accept (for example, no file descriptor) does not stop the listener.
      server.on('error', (error) => process.emitWarning(error))
      resolve()
    }
    // Workers of `node:cluster` share the primary's socket unless it is exclusive, so port 0 would give them all one port.
    const { host, port } = address
    runDetached(() => server.listen({ host, port, exclusive: port === 0 }, listening))
  })
}

const ADVICE: Readonly<Record<string, string>> = {
  EADDRINUSE: withReloadAdvice(
    'this or another process listens there; use another port, or 0 for a free one',
  ),
  EACCES: 'this user may not use that port; take one above 1023',
  EADDRNOTAVAIL: 'this machine has no such address',
  ENOTFOUND: 'the name does not resolve',
}
