import { type AsyncClosable, type FenbuError, isFenbuError, sleep } from '../../base/index.ts'
import { copyOf } from '../../bytes/index.ts'
import { type Address, dial, nodeClock, nodeTimers } from '../../host/index.ts'
import {
  CONSISTENCIES,
  kvError,
  type MapFrame,
  type MapResult,
  readMapFrame,
  writeMapFrame,
} from '../core/index.ts'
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
import { failureOf, RequestConnection, type RequestProtocol, type Unnumbered } from './request-connection.ts'

/** A value and its version. */
export interface KvValue {
  readonly value: Uint8Array
  /** Higher than the version of every earlier value of the key. */
  readonly version: number
}

type MapRequest = Unnumbered<Extract<MapFrame, { readonly type: 'get' | 'put' | 'delete' }>>

const MAP_REQUESTS: RequestProtocol<MapFrame> = {
  preface: mapProtocol.preface,
  heartbeat: {
    type: 'get',
    id: 0,
    seen: 0,
    consistency: CONSISTENCIES.indexOf('local'),
    key: 'heartbeat',
  },
  write: writeMapFrame,
  read(bytes, start, end) {
    const frame = readMapFrame(bytes, start, end)
    return frame.type === 'value' ? { ...frame, value: copyOf(frame.value) } : frame
  },
}

/** Connect timeout for one server, after which the next is tried. */
const CONNECT_TIMEOUT_MS = 1_000
/** Delay before a request that had no effect is retried. */
const RETRY_MS = 25

/**
 * Creates a client of a cluster's replicated map of bytes. It does no I/O; the first call connects. On a standalone server,
 * calls fail with `KV_REFUSED`.
 *
 * @deprecated Use `connectDataSets` or `app.kv`, which work on every server. They do not see the keys of this map.
 */
export function connect(url: string | URL, options: KvClientOptions = {}): KvClient {
  return new KvClient(parseKvUrl(url), resolveKvClientOptions(options))
}

/**
 * A client of the replicated map. Reads, and writes that certainly had no effect, are retried on the next server until
 * the call's timeout. A write that may have been applied is never retried.
 */
export class KvClient implements AsyncClosable {
  readonly #hosts: readonly Address[]
  readonly #options: ResolvedKvClientOptions
  #nextHost = 0
  #connection: Promise<RequestConnection<MapFrame>> | undefined
  /** Highest applied index that any server has reported to this client. */
  #seen = 0
  #isClosed = false

  /** @internal */
  constructor(hosts: readonly Address[], options: ResolvedKvClientOptions) {
    this.#hosts = hosts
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
    this.#isClosed = true
    const connection = await this.#connection?.catch(() => undefined)
    connection?.close()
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
    let refusals = 0
    for (let leftMs = limitMs; leftMs > 0; leftMs = deadlineMs - nodeClock.monotonicMs()) {
      this.#checkOpen()
      try {
        return await this.#attempt(request, leftMs)
      } catch (error) {
        // The last attempt of a read may have almost no time left, so the previous error is more informative.
        if (request.type === 'get' && last !== undefined && isFenbuError(error, 'KV_TIMEOUT')) break
        const hasOtherServers = isFenbuError(error, 'KV_REFUSED') && ++refusals < this.#hosts.length
        if (!isFenbuError(error) || !(hasOtherServers || isRetryable(request, error))) throw error
        last = error
      }
      await sleep(nodeTimers, RETRY_MS)
    }
    throw kvError(
      'KV_UNAVAILABLE',
      `no server handled the request within ${limitMs} ms: ${last?.message ?? 'no server was tried'}`,
      {
        cause: last,
      },
    )
  }

  async #attempt(request: MapRequest, leftMs: number): Promise<MapFrame> {
    const connection = await this.#connected()
    this.#checkOpen()
    const answer = await connection.ask(request, leftMs)
    if (answer.type === 'failed') {
      // Switch servers: another one may be able to reach the leader.
      if (this.#hosts.length > 1 || answer.code === 'KV_REFUSED') connection.drain()
      throw failureOf(answer)
    }
    if ('applied' in answer) this.#seen = Math.max(this.#seen, answer.applied)
    return answer
  }

  /** Concurrent calls share one connection attempt. */
  async #connected(): Promise<RequestConnection<MapFrame>> {
    const before = this.#connection
    const present = await before?.catch(() => undefined)
    if (present?.isOpen) return present
    this.#checkOpen()
    if (this.#connection === before) this.#connection = this.#dial()
    return await this.#connection!
  }

  #checkOpen(): void {
    if (this.#isClosed) throw kvError('KV_CLOSED', 'the client was closed by this process')
  }

  async #dial(): Promise<RequestConnection<MapFrame>> {
    const host = this.#hosts[this.#nextHost++ % this.#hosts.length]!
    const { tls } = this.#options
    try {
      const connection = await dial(host, mapProtocol, {
        connectTimeoutMs: CONNECT_TIMEOUT_MS,
        ...(tls && { tls }),
      })
      return new RequestConnection(MAP_REQUESTS, connection, this.#hosts.length > 1)
    } catch (cause) {
      throw kvError('KV_UNAVAILABLE', cause instanceof Error ? cause.message : String(cause), { cause })
    }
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
