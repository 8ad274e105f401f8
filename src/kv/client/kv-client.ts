import { type AsyncClosable, type FenbuError, isFenbuError, type Outcome, sleep } from '../../base/index.ts'
import { type Address, dial, nodeClock, nodeTimers } from '../../host/index.ts'
import {
  CONSISTENCIES,
  KV_ERRORS,
  type KvErrorCode,
  kvError,
  type MapFrame,
  type MapResult,
} from '../core/index.ts'
import { mapProtocol } from '../protocol.ts'
import { MapConnection, type MapRequest } from './map-connection.ts'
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

export interface KvValue {
  readonly value: Uint8Array
  /** Higher than that of every value that the key had before. */
  readonly version: number
}

/** Time for one server to take the connection before the next is tried. */
const CONNECT_TIMEOUT_MS = 1_000
/** Pause before a request that had no effect is sent again. */
const RETRY_MS = 25

/**
 * A map that all servers of a cluster have alike. Makes a handle without any I/O; the first call connects.
 *
 *     const map = connect('fenbu://a:7430,b:7430,c:7430')
 *     const { version } = await map.put('colour', new TextEncoder().encode('red'))
 *     await map.put('colour', new TextEncoder().encode('blue'), { ifVersion: version })
 */
export function connect(url: string | URL, options: KvClientOptions = {}): KvClient {
  return new KvClient(parseKvUrl(url), resolveKvClientOptions(options))
}

/** Calls that surely had no effect are repeated within their time, at the next server; a change that may have is not. */
export class KvClient implements AsyncClosable {
  readonly #hosts: readonly Address[]
  readonly #options: ResolvedKvClientOptions
  #nextHost = 0
  #connection: Promise<MapConnection> | undefined
  /** How far any server that answered had applied the log. */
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

  /** `done` is false if the version was another; `version` is the one that the key has now. */
  async put(key: string, value: Uint8Array, options: KvChangeOptions = {}): Promise<MapResult> {
    const change = { key: checkKey(key), value: checkValue(value), ...condition(options) }
    return await this.#change({ type: 'put', ...change }, options)
  }

  async delete(key: string, options: KvChangeOptions = {}): Promise<MapResult> {
    return await this.#change({ type: 'delete', key: checkKey(key), ...condition(options) }, options)
  }

  /** Calls that were not sent yet fail with `KV_CLOSED`, changes that wait for their answer with `KV_UNKNOWN`. */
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
    for (let leftMs = limitMs; leftMs > 0; leftMs = deadlineMs - nodeClock.monotonicMs()) {
      this.#checkOpen()
      try {
        return await this.#attempt(request, leftMs)
      } catch (error) {
        // The last attempt at a read may have hardly any time: why those before it failed says more.
        if (request.type === 'get' && last !== undefined && isFenbuError(error, 'KV_TIMEOUT')) break
        if (!isFenbuError(error) || !isRetryable(request, error)) throw error
        last = error
      }
      await sleep(nodeTimers, RETRY_MS)
    }
    throw kvError('KV_UNAVAILABLE', `not within ${limitMs} ms: ${last?.message ?? 'no server was asked'}`, {
      cause: last,
    })
  }

  async #attempt(request: MapRequest, leftMs: number): Promise<MapFrame> {
    const connection = await this.#connected()
    this.#checkOpen()
    const answer = await connection.ask(request, leftMs)
    if (answer.type === 'failed') {
      // Another server may reach the leader where this one does not.
      if (this.#hosts.length > 1) connection.drain()
      throw failureOf(answer)
    }
    if ('applied' in answer) this.#seen = Math.max(this.#seen, answer.applied)
    return answer
  }

  /** Calls that come while one connects wait for the same connection. */
  async #connected(): Promise<MapConnection> {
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

  async #dial(): Promise<MapConnection> {
    const host = this.#hosts[this.#nextHost++ % this.#hosts.length]!
    const { tls } = this.#options
    try {
      const connection = await dial(host, mapProtocol, {
        connectTimeoutMs: CONNECT_TIMEOUT_MS,
        ...(tls && { tls }),
      })
      return new MapConnection(connection, this.#hosts.length > 1)
    } catch (cause) {
      throw kvError('KV_UNAVAILABLE', cause instanceof Error ? cause.message : String(cause), { cause })
    }
  }
}

function condition(options: KvChangeOptions): { readonly ifVersion: number; readonly expected: number } {
  const { ifVersion } = checkChangeOptions(options)
  return { ifVersion: ifVersion === undefined ? 0 : 1, expected: ifVersion ?? 0 }
}

/** A read changes nothing, however often it is made. */
function isRetryable(request: MapRequest, { code, outcome }: FenbuError): boolean {
  if (code === 'KV_UNAVAILABLE') return true
  return request.type === 'get' && (code === 'KV_UNKNOWN' || outcome === 'unknown') && code !== 'KV_TIMEOUT'
}

function failureOf({ code, outcome, message }: Extract<MapFrame, { type: 'failed' }>): FenbuError {
  const known: KvErrorCode = Object.hasOwn(KV_ERRORS, code) ? (code as KvErrorCode) : 'KV_UNKNOWN'
  return kvError(known, message, { outcome: outcome as Outcome })
}

function unexpected({ type }: MapFrame): FenbuError {
  return kvError('KV_PROTOCOL_VIOLATION', `a server answered with "${type}"`)
}
