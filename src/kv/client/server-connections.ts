import { type FenbuError, isFenbuError, shownError, withTimeout } from '../../platform/base/index.ts'
import { ConnectionLog } from '../../platform/engines/shared.ts'
import {
  type Address,
  type AttemptOptions,
  CONNECT_TIMEOUT_MS_DEFAULT,
  dial,
  formatAddress,
  nodeClock,
  nodeTimers,
  nodeUnrefTimers,
  ServerSelector,
  type TlsOptions,
} from '../../platform/host/index.ts'
import { kvError } from '../../protocols/data-sets/index.ts'
import { RequestConnection, type RequestProtocol, type Unnumbered } from './request-connection.ts'

/** Idle time after which a connection is replaced. A write must not meet the server's idle timeout of five minutes. */
const IDLE_MS_MAX = 120_000

export interface ServerSetup<Frame> {
  readonly hosts: readonly Address[]
  readonly tls: TlsOptions | undefined
  readonly protocol: RequestProtocol<Frame>
  /** The first request of a connection. A server is selected only if it succeeds. */
  readonly greeting: Unnumbered<Frame>
}

/** The connections of one client: the current one, and earlier ones that still wait for answers. */
export class ServerConnections<Frame extends { readonly id: number }> {
  readonly #setup: ServerSetup<Frame>
  readonly #servers: ServerSelector<Address>
  readonly #log: ConnectionLog
  readonly #closing = new AbortController()
  #connections: RequestConnection<Frame>[] = []
  #connecting: Promise<RequestConnection<Frame>> | undefined
  #usedMs = 0
  /** The error of the last attempt of the current selection. */
  lastFailure: FenbuError | undefined

  constructor(setup: ServerSetup<Frame>) {
    this.#setup = setup
    this.#log = new ConnectionLog('kv', `fenbu://${setup.hosts.map(formatAddress).join(',')}`)
    this.#servers = new ServerSelector(setup.hosts, nodeUnrefTimers)
  }

  /** The connection that accepts requests, if there is one. */
  current(): RequestConnection<Frame> | undefined {
    this.checkOpen()
    const connection = this.#connections.at(-1)
    const nowMs = nodeClock.monotonicMs()
    if (nowMs - this.#usedMs > IDLE_MS_MAX) connection?.drain()
    this.#usedMs = nowMs
    return connection?.isOpen ? connection : undefined
  }

  /** Concurrent calls share one selection. Returns undefined if it takes longer than `limitMs`. */
  connect(limitMs: number, signal?: AbortSignal): Promise<RequestConnection<Frame> | undefined> {
    this.#connecting ??= this.#select().finally(() => {
      this.#connecting = undefined
    })
    return withTimeout<RequestConnection<Frame> | undefined>(
      nodeTimers,
      limitMs,
      this.#connecting,
      () => undefined,
      signal,
    )
  }

  /** Throws `KV_CLOSED` after `close`. */
  checkOpen(): void {
    if (this.#closing.signal.aborted) throw closedError()
  }

  async close(): Promise<void> {
    this.#closing.abort(closedError())
    await this.#connecting?.catch(() => undefined)
    for (const connection of this.#connections) connection.close()
  }

  async #select(): Promise<RequestConnection<Frame>> {
    const connection = await this.#servers.select({
      signal: this.#closing.signal,
      attempt: (host, options) => this.#attempt(host, options),
      close: (late) => late.close(),
      failed: (error) => {
        this.#log.failed(error)
        // All members have the same users, so no other one is given a refused password.
        if (!isFenbuError(error) || error.code === 'KV_AUTH_FAILED') throw error
        this.lastFailure = error
      },
    })
    this.lastFailure = undefined
    this.#log.connected()
    this.#connections = [...this.#connections.filter(({ isClosed }) => !isClosed), connection]
    return connection
  }

  async #attempt(host: Address, options: AttemptOptions): Promise<RequestConnection<Frame>> {
    const { hosts, tls, protocol, greeting } = this.#setup
    let connection: RequestConnection<Frame> | undefined
    let answer: Frame
    try {
      const socket = await dial(host, protocol.framing, { ...options, ...(tls && { tls }) })
      options.signal.addEventListener('abort', () => socket.destroy())
      connection = new RequestConnection(protocol, socket, hosts.length > 1)
      answer = await connection.greet(greeting, CONNECT_TIMEOUT_MS_DEFAULT)
    } catch (cause) {
      connection?.close()
      throw kvError('KV_UNAVAILABLE', isFenbuError(cause) ? cause.message : shownError(cause), { cause })
    }

    const failure = protocol.failureOf(answer)
    if (failure === undefined) return connection
    connection.close()
    throw failure
  }
}

function closedError(): FenbuError {
  return kvError('KV_CLOSED', 'the client was closed by this process')
}
