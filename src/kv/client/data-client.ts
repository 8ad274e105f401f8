import { type FenbuError, isFenbuError, shownError, sleep, withTimeout } from '../../base/index.ts'
import { copyOf } from '../../bytes/index.ts'
import { dial, nodeClock, nodeTimers, type TlsOptions } from '../../host/index.ts'
import {
  type DataFrame,
  type DataFrameOf,
  kvError,
  readDataFrame,
  type ServerReport,
  writeDataFrame,
} from '../core/index.ts'
import type { Call } from '../data-sets/backend.ts'
import type { FenbuUrl } from '../data-sets/url.ts'
import { dataProtocol } from '../protocol.ts'
import { failureOf, RequestConnection, type RequestProtocol, type Unnumbered } from './request-connection.ts'

type DataRequest = Unnumbered<DataFrame>
type DataConnection = RequestConnection<DataFrame>

/** Timeout for connecting to one of several servers, and for its greeting, after which the next is tried. */
const CONNECT_TIMEOUT_MS = 1_000
/** The same for the only server, which may be loading its data. */
const SOLE_CONNECT_TIMEOUT_MS = 5_000
/** Delay before a request that had no effect is retried. */
const RETRY_MS = 25
/** Idle time after which a connection is replaced. A write must not meet the server's idle timeout of five minutes. */
const IDLE_MS_MAX = 120_000

const DATA_REQUESTS: RequestProtocol<DataFrame> = {
  preface: dataProtocol.preface,
  heartbeat: { type: 'ping', id: 0 },
  write: writeDataFrame,
  read(bytes, start, end) {
    const frame = readDataFrame(bytes, start, end)
    if (frame.type === 'page') return { ...frame, records: copyOf(frame.records) }
    return frame.type === 'updated' ? { ...frame, dots: copyOf(frame.dots) } : frame
  },
}

/**
 * Sends requests to one of the servers of a URL, starting with the first. Reads, and writes that certainly had no
 * effect, are retried on the next server until the call's timeout.
 */
export class DataClient {
  /** The id that a server has reported last. Servers of 0.2.0 report none. */
  clusterId: string | undefined
  readonly #protocol: RequestProtocol<DataFrame> = {
    ...DATA_REQUESTS,
    unasked: (frame) => {
      if (frame.type === 'report') this.clusterId = (JSON.parse(frame.json) as ServerReport).clusterId
    },
  }
  readonly #url: FenbuUrl
  readonly #tls: TlsOptions | undefined
  /** The current connection, and earlier ones that still wait for answers. */
  #connections: DataConnection[] = []
  #connecting: Promise<DataConnection> | undefined
  #nextHost = 0
  #usedMs = 0
  #isClosed = false

  constructor(url: FenbuUrl, tls: TlsOptions | undefined) {
    this.#url = url
    this.#tls = tls
  }

  async call<Type extends DataFrame['type']>(
    request: DataRequest,
    expected: Type,
    { timeoutMs, signal }: Call,
  ): Promise<DataFrameOf<Type>> {
    const isWrite = request.type === 'write' || request.type === 'apUpdate'
    const deadlineMs = nodeClock.monotonicMs() + timeoutMs
    let last: FenbuError | undefined
    for (let leftMs = timeoutMs; leftMs > 0; leftMs = deadlineMs - nodeClock.monotonicMs()) {
      signal?.throwIfAborted()
      try {
        const connection = this.#current() ?? (await this.#connected(leftMs, signal))
        leftMs = deadlineMs - nodeClock.monotonicMs()
        // A write that is sent with no time left would end as unknown for nothing.
        if (connection === undefined || (last && leftMs < RETRY_MS)) break
        const answer = await this.#ask(connection, request, Math.max(1, leftMs), signal)
        if (answer.type === expected) return answer as DataFrameOf<Type>
        throw kvError('KV_PROTOCOL_VIOLATION', `the server sent an unexpected "${answer.type}" frame`)
      } catch (error) {
        if (!isFenbuError(error) || signal?.aborted) throw error
        const isUncertain = error.code === 'KV_UNKNOWN' || error.code === 'KV_TIMEOUT'
        if (error.code !== 'KV_UNAVAILABLE' && (isWrite || !isUncertain)) throw error
        if (last === undefined || error.code !== 'KV_TIMEOUT') last = error
      }
      this.#checkOpen()
      await sleep(nodeTimers, RETRY_MS)
    }
    throw kvError(
      'KV_UNAVAILABLE',
      `no server handled the request within ${timeoutMs} ms: ${last?.message ?? 'no connection was established'}`,
      { cause: last },
    )
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#connecting?.catch(() => undefined)
    for (const connection of this.#connections) connection.close()
  }

  async #ask(
    connection: DataConnection,
    request: DataRequest,
    leftMs: number,
    signal: AbortSignal | undefined,
  ): Promise<DataFrame> {
    if (!connection.isOpen)
      throw kvError('KV_UNAVAILABLE', 'the connection closed before the request was sent')
    const asked = connection.ask(request, leftMs)
    const answer = await (signal
      ? withTimeout(nodeTimers, leftMs, asked, () => timedOut(leftMs), signal)
      : asked)
    if (answer.type !== 'failed') return answer
    // Another server may be able to reach the leader, or have this client's writes.
    if (this.#url.hosts.length > 1 && (answer.code === 'KV_UNAVAILABLE' || answer.code === 'KV_UNKNOWN'))
      connection.drain()
    throw failureOf(answer)
  }

  #current(): DataConnection | undefined {
    this.#checkOpen()
    const connection = this.#connections.at(-1)
    const nowMs = nodeClock.monotonicMs()
    if (nowMs - this.#usedMs > IDLE_MS_MAX) connection?.drain()
    this.#usedMs = nowMs
    return connection?.isOpen ? connection : undefined
  }

  /** Concurrent calls share one connection attempt. Returns undefined if it outlasts this call. */
  #connected(leftMs: number, signal: AbortSignal | undefined): Promise<DataConnection | undefined> {
    this.#connecting ??= this.#connect().finally(() => {
      this.#connecting = undefined
    })
    return withTimeout<DataConnection | undefined>(
      nodeTimers,
      leftMs,
      this.#connecting,
      () => undefined,
      signal,
    )
  }

  async #connect(): Promise<DataConnection> {
    const { hosts, credentials } = this.#url
    const host = hosts[this.#nextHost++ % hosts.length]!
    const connectTimeoutMs = hosts.length > 1 ? CONNECT_TIMEOUT_MS : SOLE_CONNECT_TIMEOUT_MS
    let connection: DataConnection | undefined
    let answer: DataFrame
    try {
      const socket = await dial(host, dataProtocol, {
        connectTimeoutMs,
        ...(this.#tls && { tls: this.#tls }),
      })
      connection = new RequestConnection(this.#protocol, socket, hosts.length > 1)
      answer = await connection.ask({ type: 'hello', credentials }, connectTimeoutMs)
    } catch (cause) {
      connection?.close()
      throw kvError('KV_UNAVAILABLE', isFenbuError(cause) ? cause.message : shownError(cause), { cause })
    }
    if (answer.type === 'failed') {
      connection.close()
      throw failureOf(answer)
    }
    this.#connections = [...this.#connections.filter(({ isClosed }) => !isClosed), connection]
    return connection
  }

  #checkOpen(): void {
    if (this.#isClosed) throw kvError('KV_CLOSED', 'the client was closed by this process')
  }
}

function timedOut(limitMs: number): never {
  throw kvError('KV_TIMEOUT', `no answer within ${Math.round(limitMs)} ms`)
}
