import type { IncomingHttpHeaders, IncomingMessage } from 'node:http'
import { onAbort, shownError } from '../base/index.ts'
import { peerTimers } from '../host/index.ts'
import { type AccessReason, httpAccessReason, withAccessReason } from './access-reason.ts'
import { ConnectionLog } from './connection-log.ts'
import type { EngineCallOptions } from './engine.ts'
import { closedError, engineError } from './errors.ts'
import { type HttpClient, type HttpRequest, readText } from './http-client.ts'
import { idleTimers } from './time-limit.ts'

const CALL_TIMEOUT_MS = 5_000
const MESSAGE_LENGTH_MAX = 300

export interface HttpServersOptions {
  /** For the log, such as `consul`. */
  readonly name: string
  /** For messages; without credentials. */
  readonly url: string
  /** Each as `host:port`. */
  readonly hosts: readonly string[]
  /** Precedes the path of every request. */
  readonly basePath: string
  readonly headers: Readonly<Record<string, string>>
  /** The connection pools that requests use. They are closed with this object. */
  readonly clients: readonly HttpClient[]
  /** Recognises the engine's own ways to refuse a client. */
  readonly accessReasonOf?: (status: number, text: string) => AccessReason | undefined
}

/** Converts a response. Returns undefined for an error status, and throws if the next server should be used. */
export type ReadResponse<Reply> = (
  status: number,
  text: string,
  headers: IncomingHttpHeaders,
) => Reply | undefined

/** Equivalent servers of an HTTP API. Requests go to one of them, and later ones to the next when it does not answer. */
export class HttpServers {
  readonly #options: HttpServersOptions
  readonly #log: ConnectionLog
  /** The requests in flight, all of which lead to the current server. */
  readonly #inFlight = new Set<AbortController>()
  /** Counts the moves to the next server. */
  #at = 0
  isClosed = false

  constructor(options: HttpServersOptions) {
    this.#options = options
    this.#log = new ConnectionLog(options.name, options.url)
  }

  /** Fails with `ENGINE_UNREACHABLE`, also for the statuses 429 and 5xx, or with `ENGINE_REFUSED`. */
  async request<Reply>(
    client: HttpClient,
    { method, path, body }: Pick<HttpRequest, 'method' | 'path' | 'body'>,
    read: ReadResponse<Reply>,
    { timeoutMs = CALL_TIMEOUT_MS, signal, isLarge }: EngineCallOptions = {},
  ): Promise<Reply> {
    const { url, hosts, basePath, headers, accessReasonOf } = this.#options
    if (this.isClosed) throw closedError(url)
    signal?.throwIfAborted()
    const [limit, at] = [new AbortController(), this.#at]
    const host = hosts[at % hosts.length]!
    let answer: IncomingMessage | undefined
    const timers = isLarge ? idleTimers(() => answer?.socket?.bytesRead) : peerTimers
    const timer = timers.after(timeoutMs, () => limit.abort(new Error(`no answer within ${timeoutMs} ms`)))
    const removeListener = onAbort(signal, () => limit.abort())
    this.#inFlight.add(limit)
    let refusal: string
    let reason: AccessReason | undefined
    try {
      answer = await client.send({ method, host, path: basePath + path, headers, body, signal: limit.signal })
      const [text, status = 0] = [await readText(answer), answer.statusCode]
      const reply = read(status, text, answer.headers)
      if (reply !== undefined) {
        this.#log.connected()
        return reply
      }
      refusal = `${text.trim().slice(0, MESSAGE_LENGTH_MAX)} (HTTP status ${status})`
      reason = accessReasonOf?.(status, text) ?? httpAccessReason(status, text)
      if (status >= 500 || status === 429) throw new Error(refusal)
    } catch (error) {
      signal?.throwIfAborted()
      const cause: unknown = limit.signal.aborted ? limit.signal.reason : error
      this.#inFlight.delete(limit)
      this.#failOverFrom(at)
      const details = { cause, outcome: 'unknown' } as const
      throw this.#logged(
        engineError('ENGINE_UNREACHABLE', `${url} did not answer: ${shownError(cause)}`, details),
      )
    } finally {
      timer.cancel()
      removeListener()
      this.#inFlight.delete(limit)
    }
    const error = engineError('ENGINE_REFUSED', `${url} refuses ${path.replace(/\?.*/s, '')}: ${refusal}`)
    throw this.#logged(withAccessReason(error, reason))
  }

  close(): void {
    this.isClosed = true
    for (const request of this.#inFlight) request.abort()
    for (const client of this.#options.clients) client.close()
  }

  #logged(error: Error): Error {
    if (!this.isClosed) this.#log.failed(error)
    return error
  }

  /** Moves to the next server only once for requests that fail together; otherwise they could cycle back to it. */
  #failOverFrom(at: number): void {
    if (at !== this.#at) return
    this.#at++
    for (const client of this.#options.clients) client.closeIdle()
    for (const request of this.#inFlight) request.abort(new Error('another request to the server has failed'))
  }
}
