import { type AsyncClosable, type FenbuError, isFenbuError, sleep } from '../../platform/base/index.ts'
import { copyOf } from '../../platform/bytes/index.ts'
import { type Address, nodeClock, nodeTimers } from '../../platform/host/index.ts'
import {
  CONSISTENCIES,
  kvError,
  type MapFrame,
  type MapResult,
  readMapFrame,
  writeMapFrame,
} from '../../protocols/data-sets/index.ts'
import { mapProtocol } from '../protocol.ts'
import {
  checkChangeOptions,
  checkKey,
  checkValue,
  type KvCallOptions,
  type KvChangeOptions,
  type KvClientOptions,
  type KvReadOptions,
  parseKvUrl,
  type ResolvedKvClientOptions,
  resolveConsistency,
  resolveKvClientOptions,
  resolveTimeout,
} from './options.ts'
import {
  failureOf,
  type RequestConnection,
  type RequestProtocol,
  type Unnumbered,
} from './request-connection.ts'
import { ServerConnections } from './server-connections.ts'

/** A value and its version. */
export interface KvValue {
  readonly value: Uint8Array
  /** Higher than the version of every earlier value of the key. */
  readonly version: number
}

type MapRequest = Unnumbered<Extract<MapFrame, { readonly type: 'get' | 'put' | 'delete' }>>

const MAP_REQUESTS: RequestProtocol<MapFrame> = {
  framing: mapProtocol,
  heartbeat: {
    type: 'get',
    id: 0,
    seen: 0,
    consistency: CONSISTENCIES.indexOf('local'),
    key: 'heartbeat',
  },
  write: writeMapFrame,
  failureOf: (answer) => (answer.type === 'failed' ? failureOf(answer) : undefined),
  read(bytes, start, end) {
    const frame = readMapFrame(bytes, start, end)
    return frame.type === 'value' ? { ...frame, value: copyOf(frame.value) } : frame
  },
}

/** Delay before a request that had no effect is retried. */
const RETRY_MS = 25

/**
 * Creates a client of a cluster's replicated map of bytes. It does no I/O; the first call connects. On a standalone server,
 * calls fail with `KV_REFUSED`.
 *
 * Data sets (`connectDataSets` or `app.kv`) suit most uses, and work on every server. They do not see the keys of this map.
 */
export function connect(url: string | URL, options: KvClientOptions = {}): KvClient {
  return new KvClient(parseKvUrl(url), resolveKvClientOptions(options))
}

/**
 * A client of the replicated map. Reads, and writes that certainly had no effect, are retried on the next server until
 * the call's timeout. A write that may have been applied is never retried.
 */
export class KvClient implements AsyncClosable {
  readonly #connections: ServerConnections<MapFrame>
  readonly #options: ResolvedKvClientOptions
  /** Highest applied index that any server has reported to this client. */
  #seen = 0

  /** @internal */
  constructor(hosts: readonly Address[], options: ResolvedKvClientOptions) {
    const greeting = MAP_REQUESTS.heartbeat
    this.#connections = new ServerConnections({ hosts, tls: options.tls, protocol: MAP_REQUESTS, greeting })
    this.#options = options
  }

  async get(key: string, options: KvReadOptions = {}): Promise<KvValue | undefined> {
    const consistency = CONSISTENCIES.indexOf(resolveConsistency(options, this.#options.consistency))
    const request = { type: 'get', key: checkKey(key), consistency, seen: this.#seen } as const
    const answer = await this.#call(request, options.timeoutMs)
    if (answer.type !== 'value') throw unexpected(answer)
    const { value, version } = answer
    return version === 0 ? undefined : { value, version }
  }

  /** Sets the value of a key. `done` is false if `ifVersion` did not match; `version` is the key's current version. */
  async put(key: string, value: Uint8Array, options: KvChangeOptions = {}): Promise<MapResult> {
    const change = { key: checkKey(key), value: checkValue(value), ...condition(options) }
    return await this.#change({ type: 'put', ...change }, options)
  }

  async delete(key: string, options: KvChangeOptions = {}): Promise<MapResult> {
    return await this.#change({ type: 'delete', key: checkKey(key), ...condition(options) }, options)
  }

  /** Closes the client. Unsent calls fail with `KV_CLOSED`, and writes in flight with `KV_UNKNOWN`. */
  async close(): Promise<void> {
    await this.#connections.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #change(request: MapRequest, { timeoutMs }: KvCallOptions): Promise<MapResult> {
    const answer = await this.#call(request, timeoutMs)
    if (answer.type !== 'changed') throw unexpected(answer)
    return { done: answer.done === 1, version: answer.version }
  }

  async #call(request: MapRequest, timeoutMs: number | undefined): Promise<MapFrame> {
    const limitMs = resolveTimeout(timeoutMs, this.#options.timeoutMs)
    const deadlineMs = nodeClock.monotonicMs() + limitMs
    let last: FenbuError | undefined
    for (let leftMs = limitMs; leftMs > 0; leftMs = deadlineMs - nodeClock.monotonicMs()) {
      try {
        const connection = this.#connections.current() ?? (await this.#connections.connect(leftMs))
        if (connection === undefined) break
        this.#connections.checkOpen()
        return await this.#ask(connection, request, Math.max(1, deadlineMs - nodeClock.monotonicMs()))
      } catch (error) {
        // The last attempt of a read may have almost no time left, so the previous error is more informative.
        if (request.type === 'get' && last !== undefined && isFenbuError(error, 'KV_TIMEOUT')) break
        if (!isFenbuError(error) || !isRetryable(request, error)) throw error
        last = error
      }
      await sleep(nodeTimers, RETRY_MS)
    }
    last ??= this.#connections.lastFailure
    throw kvError(
      'KV_UNAVAILABLE',
      `no server handled the request within ${limitMs} ms: ${last?.message ?? 'no connection was established'}`,
      {
        cause: last,
      },
    )
  }

  async #ask(
    connection: RequestConnection<MapFrame>,
    request: MapRequest,
    leftMs: number,
  ): Promise<MapFrame> {
    const answer = await connection.ask(request, leftMs, request.type !== 'get')
    if (answer.type === 'failed') {
      // Switch servers: another one may be able to reach the leader.
      connection.drain()
      throw failureOf(answer)
    }
    if ('applied' in answer) this.#seen = Math.max(this.#seen, answer.applied)
    return answer
  }
}

function condition(options: KvChangeOptions): { readonly ifVersion: number; readonly expected: number } {
  const { ifVersion } = checkChangeOptions(options)
  return { ifVersion: ifVersion === undefined ? 0 : 1, expected: ifVersion ?? 0 }
}

/** Reads are idempotent, so they are also retried after an unknown outcome. */
function isRetryable(request: MapRequest, { code, outcome }: FenbuError): boolean {
  if (code === 'KV_UNAVAILABLE') return true
  return request.type === 'get' && (code === 'KV_UNKNOWN' || outcome === 'unknown') && code !== 'KV_TIMEOUT'
}

function unexpected({ type }: MapFrame): FenbuError {
  return kvError('KV_PROTOCOL_VIOLATION', `the server sent an unexpected "${type}" frame`)
}
