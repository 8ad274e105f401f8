import { type FenbuError, isFenbuError, sleep, withTimeout } from '../../platform/base/index.ts'
import { copyOf } from '../../platform/bytes/index.ts'
import { nodeClock, nodeTimers, type TlsOptions } from '../../platform/host/index.ts'
import {
  type DataFrame,
  type DataFrameOf,
  kvError,
  readDataFrame,
  type ServerReport,
  writeDataFrame,
} from '../../protocols/data-sets/index.ts'
import type { Call } from '../data-sets/backend.ts'
import type { FenbuUrl } from '../data-sets/url.ts'
import { dataProtocol } from '../protocol.ts'
import {
  failureOf,
  type RequestConnection,
  type RequestProtocol,
  type Unnumbered,
} from './request-connection.ts'
import { ServerConnections } from './server-connections.ts'

type DataRequest = Unnumbered<DataFrame>
type DataConnection = RequestConnection<DataFrame>

/** Delay before a request that had no effect is retried. */
const RETRY_MS = 25

const DATA_REQUESTS: RequestProtocol<DataFrame> = {
  framing: dataProtocol,
  heartbeat: { type: 'ping', id: 0 },
  write: writeDataFrame,
  answersAll: (frame) => frame.type === 'failed',
  failureOf: (answer) => (answer.type === 'failed' ? failureOf(answer) : undefined),
  read(bytes, start, end) {
    const frame = readDataFrame(bytes, start, end)
    if (frame.type === 'page') return { ...frame, records: copyOf(frame.records) }
    return frame.type === 'updated' ? { ...frame, dots: copyOf(frame.dots) } : frame
  },
}

/**
 * Sends requests to one of the servers of a URL, starting with the first. Reads, and writes that certainly had no
 * effect, are retried on a new connection until the call's timeout.
 */
export class DataClient {
  /** The id that a server has reported last. */
  clusterId: string | undefined
  readonly #connections: ServerConnections<DataFrame>

  constructor({ hosts, credentials }: FenbuUrl, tls: TlsOptions | undefined) {
    const protocol: RequestProtocol<DataFrame> = {
      ...DATA_REQUESTS,
      unasked: (frame) => {
        if (frame.type === 'report') this.clusterId = (JSON.parse(frame.json) as ServerReport).clusterId
      },
    }
    const greeting = { type: 'hello', credentials } as const
    this.#connections = new ServerConnections({ hosts, tls, protocol, greeting })
  }

  async call<Type extends DataFrame['type']>(
    request: DataRequest,
    expected: Type,
    { timeoutMs, signal }: Call,
  ): Promise<DataFrameOf<Type>> {
    const connections = this.#connections
    const deadlineMs = nodeClock.monotonicMs() + timeoutMs
    let last: FenbuError | undefined
    for (let leftMs = timeoutMs; leftMs > 0; leftMs = deadlineMs - nodeClock.monotonicMs()) {
      signal?.throwIfAborted()
      try {
        const connection = connections.current() ?? (await connections.connect(leftMs, signal))
        leftMs = deadlineMs - nodeClock.monotonicMs()
        // A write that is sent with no time left would end as unknown for nothing.
        if (connection === undefined || (last && leftMs < RETRY_MS)) break
        const answer = await this.#ask(connection, request, Math.max(1, leftMs), signal)
        if (answer.type === expected) return answer as DataFrameOf<Type>
        throw kvError('KV_PROTOCOL_VIOLATION', `the server sent an unexpected "${answer.type}" frame`)
      } catch (error) {
        if (!isFenbuError(error) || signal?.aborted) throw error
        const isUncertain = error.code === 'KV_UNKNOWN' || error.code === 'KV_TIMEOUT'
        if (error.code !== 'KV_UNAVAILABLE' && (isWrite(request) || !isUncertain)) throw error
        if (last === undefined || error.code !== 'KV_TIMEOUT') last = error
      }
      connections.checkOpen()
      await sleep(nodeTimers, RETRY_MS)
    }
    last ??= connections.lastFailure
    throw kvError(
      'KV_UNAVAILABLE',
      `no server handled the request within ${timeoutMs} ms: ${last?.message ?? 'no connection was established'}`,
      { cause: last },
    )
  }

  close(): Promise<void> {
    return this.#connections.close()
  }

  async #ask(
    connection: DataConnection,
    request: DataRequest,
    leftMs: number,
    signal: AbortSignal | undefined,
  ): Promise<DataFrame> {
    if (!connection.isOpen)
      throw kvError('KV_UNAVAILABLE', 'the connection closed before the request was sent')
    const asked = connection.ask(request, leftMs, isWrite(request))
    const answer = await (signal
      ? withTimeout(nodeTimers, leftMs, asked, () => timedOut(leftMs), signal)
      : asked)
    if (answer.type !== 'failed') return answer
    // Another server may be able to reach the leader, or have this client's writes.
    if (answer.code === 'KV_UNAVAILABLE' || answer.code === 'KV_UNKNOWN') connection.drain()
    throw failureOf(answer)
  }
}

function isWrite({ type }: DataRequest): boolean {
  return type === 'write' || type === 'apUpdate'
}

function timedOut(limitMs: number): never {
  throw kvError('KV_TIMEOUT', `no answer within ${Math.round(limitMs)} ms`)
}
