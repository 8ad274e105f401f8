import type { IncomingMessage } from 'node:http'
import { isFenbuError, LinkedSignal, shownError, type Timers, withoutCredentials } from '../../base/index.ts'
import { peerTimers, type TlsOptions } from '../../host/index.ts'
import { TaskLog } from '../../telemetry/index.ts'
import { type AccessReason, httpAccessReason, withAccessReason } from '../access-reason.ts'
import { ConnectionLog } from '../connection-log.ts'
import { type Engine, type EngineCallOptions, type EngineHealth, healthOf } from '../engine.ts'
import { closedError, engineError } from '../errors.ts'
import { HttpClient, readJson, readText } from '../http-client.ts'
import { idleTimers } from '../time-limit.ts'
import { gatewayErrorIn, streamErrorOf } from './gateway-error.ts'
import { prefixKeys, stripKeys } from './namespace.ts'
import { type EtcdUser, parseEtcdUrl } from './url.ts'
import { type EtcdKeys, type EtcdListener, EtcdWatch, type WatchOptions, type WatchReply } from './watch.ts'

const CALL_TIMEOUT_MS = 5_000
/** gRPC codes that leave the outcome of a request unknown: UNKNOWN, DEADLINE_EXCEEDED, UNAVAILABLE. */
const UNCERTAIN: readonly unknown[] = [2, 4, 14]
/** The methods whose response is a stream, with one reply in each line. */
const STREAMING: readonly string[] = ['lease/keepalive', 'watch']
/**
 * Further gRPC codes with which a server ends a stream that another one can serve: CANCELLED if it is shutting down, and
 * FAILED_PRECONDITION if it is a learner.
 */
const NOT_SERVING: readonly unknown[] = [1, 9]
/** An auth token expires over time, on a server restart and when permissions change. The request did not run. */
const UNAUTHENTICATED = 16
const OLD_AUTH_REVISION = 'revision of auth store is old'
/** A stream reports a stale token in its body. For a watch, some versions of etcd give only "permission denied". */
const STREAM_AUTH_FAILURE = new RegExp(`invalid auth token|permission denied|${OLD_AUTH_REVISION}`)
/** HTTP statuses with which etcd refuses a request in plain text, before its gateway sees it. */
const NOT_FORWARDED: readonly number[] = [400, 404]
/** etcd 3.4 turns the gateway off if it is started with a configuration file that does not mention it. */
const NO_GATEWAY =
  'it has no JSON gateway (HTTP status 404); set enable-grpc-gateway: true in the configuration of etcd, and use its client port'
const QUOTED_LENGTH_MAX = 300

/** etcd 3.4 or later, through the JSON gateway of its servers. Needs no driver. */
export interface EtcdEngine extends Engine {
  /** Fails with `ENGINE_UNREACHABLE` or `ENGINE_REFUSED`; the outcome says whether it may have run. */
  call<Reply>(path: string, request: object, options?: EngineCallOptions): Promise<Reply>
  /**
   * Calls the listener for changes of the keys from a revision on, and whenever one may have been missed; returns a function
   * that ends the watch. A watch that dies or is cancelled is re-created, on another server if its own does not answer.
   */
  watch(
    keys: EtcdKeys,
    fromRevision: bigint,
    listener: EtcdListener,
    keepsIdleStream?: WatchOptions['keepsIdleStream'],
  ): () => void
  /** The version and the alarms of the current server. Needs valid credentials, but no role. */
  status(options?: EngineCallOptions): Promise<EtcdStatus>
}

interface EtcdStatus {
  readonly version: string
  readonly errors?: readonly string[]
}

/**
 * `etcd://user:password@host:port,host:port/namespace`. Calls go to one server, and to the next one when it does not answer.
 * The namespace is a prefix of all keys, which callers do not see.
 */
export function openEtcd(url: string, tls?: TlsOptions): EtcdEngine {
  const { hosts, user, namespace } = parseEtcdUrl(url)
  return new Etcd(withoutCredentials(url), hosts, user, namespace, tls)
}

class Etcd implements EtcdEngine {
  readonly name = 'etcd'
  readonly url: string
  readonly #log: ConnectionLog
  readonly #hosts: readonly string[]
  readonly #user: EtcdUser | undefined
  /** The namespace with a slash behind it; undefined if there is none. */
  readonly #prefix: Buffer | undefined
  readonly #gateway: HttpClient
  /** Renewals keep their own connections, so that they need no new one while other requests occupy the rest. */
  readonly #renewals: HttpClient
  readonly #watches = new Set<EtcdWatch>()
  /** The open watch streams, all of which lead to the current server. */
  readonly #streams = new Set<LinkedSignal>()
  /** Counts the moves to the next server. */
  #at = 0
  /** The cached auth token. */
  #token: string | undefined
  #isClosed = false

  constructor(
    url: string,
    hosts: readonly string[],
    user: EtcdUser | undefined,
    namespace: string,
    tls: TlsOptions | undefined,
  ) {
    this.#prefix = namespace === '' ? undefined : Buffer.from(`${namespace}/`)
    this.url = url
    this.#log = new ConnectionLog(this.name, url)
    this.#hosts = hosts
    this.#user = user
    this.#gateway = new HttpClient(tls)
    this.#renewals = new HttpClient(tls)
  }

  get problem(): Error | undefined {
    return this.#log.problem
  }

  call<Reply>(path: string, request: object, options: EngineCallOptions = {}): Promise<Reply> {
    const client = options.isRenewal ? this.#renewals : this.#gateway
    let answer: IncomingMessage | undefined
    const exchange = async (signal: AbortSignal): Promise<Reply> => {
      answer = await this.#send(path, request, signal, client)
      const reply = await this.#orUnreachable(
        STREAMING.includes(path) ? readFirstReply(answer) : readJson(answer),
      )
      const error = streamErrorOf(reply)
      this.#forgetTokenIfRefused(error?.message)
      if (error !== undefined) throw this.#unreachable(String(error.message))
      return (this.#prefix ? stripKeys(reply, this.#prefix) : reply) as Reply
    }
    const timers = options.isLarge ? idleTimers(() => answer?.socket?.bytesRead) : peerTimers
    return this.#withinTime(options, exchange, timers)
  }

  watch(
    keys: EtcdKeys,
    fromRevision: bigint,
    listener: EtcdListener,
    keepsIdleStream?: WatchOptions['keepsIdleStream'],
  ): () => void {
    if (this.#isClosed) throw closedError(this.url)
    const watch = new EtcdWatch(
      (request, signal) => this.#stream(request, signal),
      { keys, fromRevision, listener, ...(keepsIdleStream && { keepsIdleStream }) },
      new TaskLog(`watch on ${this.url}`),
    )
    this.#watches.add(watch)
    return () => {
      this.#watches.delete(watch)
      watch.stop()
    }
  }

  /** Some versions of etcd give `maintenance/status` only to root. `/version` and `/health` are open to every client. */
  status(options: EngineCallOptions = {}): Promise<EtcdStatus> {
    return this.#withinTime(options, async (signal) => {
      try {
        const answer = await this.#send('maintenance/status', {}, signal)
        return (await this.#orUnreachable(readJson(answer))) as EtcdStatus
      } catch (error) {
        if (!isFenbuError(error, 'ENGINE_REFUSED') || !error.message.includes('permission denied'))
          throw error
      }
      const [{ etcdserver }, { health, reason }] = await Promise.all([
        this.#get<{ readonly etcdserver: string }>('/version', signal),
        this.#get<{ readonly health: string; readonly reason?: string }>('/health', signal),
      ])
      return {
        version: etcdserver,
        errors: health === 'true' ? [] : [reason || 'it reports that it is unhealthy'],
      }
    })
  }

  async ready(options?: EngineCallOptions): Promise<void> {
    await this.status(options)
  }

  async version(options?: EngineCallOptions): Promise<string> {
    return `etcd ${(await this.status(options)).version}`
  }

  health(options?: EngineCallOptions): Promise<EngineHealth> {
    return healthOf(() => this.ready(options))
  }

  async close(): Promise<void> {
    this.#isClosed = true
    for (const watch of this.#watches) watch.stop()
    this.#gateway.close()
    this.#renewals.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async *#stream(request: object, ended: AbortSignal): AsyncIterable<WatchReply | undefined> {
    const [stream, at] = [new LinkedSignal([ended]), this.#at]
    this.#streams.add(stream)
    try {
      const { signal } = stream
      // `limited` follows the signal only until the response begins.
      const answer = await this.#withinTime({ signal }, (limited) =>
        this.#send('watch', request, new LinkedSignal([signal, limited]).signal),
      )
      for await (const line of linesOf(answer)) {
        if (line === undefined) {
          yield undefined
          continue
        }
        const reply = JSON.parse(line) as WatchReply
        this.#forgetTokenIfRefused(reply.result?.cancel_reason ?? streamErrorOf(reply)?.message)
        if (reply.result === undefined) this.#failOverFrom(at)
        yield this.#prefix ? stripKeys(reply, this.#prefix) : reply
      }
    } finally {
      this.#streams.delete(stream)
      stream.unlink()
    }
  }

  /** Runs an exchange with the current server, and moves to the next one if it gets no answer. */
  async #withinTime<Result>(
    { timeoutMs = CALL_TIMEOUT_MS, signal }: EngineCallOptions,
    exchange: (signal: AbortSignal) => Promise<Result>,
    timers: Timers = peerTimers,
  ): Promise<Result> {
    const [limit, at] = [new LinkedSignal([signal]), this.#at]
    const timer = timers.after(timeoutMs, () => limit.abort(new Error(`no answer within ${timeoutMs} ms`)))
    try {
      const result = await exchange(limit.signal)
      this.#log.connected()
      return result
    } catch (error) {
      // A cancellation by the caller is not the server's fault.
      if (isFenbuError(error, 'ENGINE_UNREACHABLE') && !signal?.aborted) this.#failOverFrom(at)
      if (!signal?.aborted && !this.#isClosed) this.#log.failed(error)
      throw error
    } finally {
      timer.cancel()
      limit.unlink()
    }
  }

  /** Moves to the next server only once for requests that fail together; otherwise they could cycle back to it. */
  #failOverFrom(at: number): void {
    if (at !== this.#at) return
    this.#at++
    this.#gateway.closeIdle()
    this.#renewals.closeIdle()
    for (const stream of this.#streams) stream.abort()
  }

  /** Sends a request, and retries once with a new auth token if the current one is stale. */
  async #send(
    path: string,
    request: object,
    signal: AbortSignal,
    client = this.#gateway,
  ): Promise<IncomingMessage> {
    const sent = await this.#tokenOf(this.#user, signal)
    const answer = await this.#post(path, request, sent, signal, client)
    if (answer !== 'stale-token') return answer
    if (this.#token === sent) this.#token = undefined
    const again = await this.#post(path, request, await this.#tokenOf(this.#user, signal), signal, client)
    if (again !== 'stale-token') return again
    throw engineError(
      'ENGINE_REFUSED',
      `${this.url} refuses ${path}: it rejects the auth token that it has just issued`,
    )
  }

  /** The caller's next attempt authenticates again. */
  #forgetTokenIfRefused(reason: string | undefined): void {
    if (reason !== undefined && STREAM_AUTH_FAILURE.test(reason)) this.#token = undefined
  }

  async #tokenOf(user: EtcdUser | undefined, signal: AbortSignal): Promise<string | undefined> {
    if (user === undefined || this.#token !== undefined) return this.#token
    const answer = await this.#post('auth/authenticate', user, undefined, signal)
    if (answer !== 'stale-token')
      this.#token = ((await this.#orUnreachable(readJson(answer))) as { readonly token: string }).token
    return this.#token
  }

  async #post(
    path: string,
    request: object,
    token: string | undefined,
    signal: AbortSignal,
    client = this.#gateway,
    otherHosts = this.#hosts.length - 1,
  ): Promise<IncomingMessage | 'stale-token'> {
    if (this.#isClosed) throw closedError(this.url)
    const at = this.#at
    const headers = {
      ...(token && { authorization: token }),
      // Without it, a member that is cut off from its cluster keeps a watch open and reports nothing.
      ...(path === 'watch' && { 'grpc-metadata-hasleader': 'true' }),
    }
    const body = this.#prefix ? prefixKeys(request, this.#prefix) : request
    const answer = await this.#orUnreachable(
      client.send({ method: 'POST', host: this.#host(), path: `/v3/${path}`, headers, body, signal }),
    )
    if (answer.statusCode === 200) return answer

    const text = await this.#orUnreachable(readText(answer))
    const refusal = gatewayErrorIn(text)
    if (refusal === undefined) {
      const status = answer.statusCode ?? 0
      const reason = `${text.trim().slice(0, QUOTED_LENGTH_MAX)} (HTTP status ${status})`
      if (!NOT_FORWARDED.includes(status)) throw this.#unreachable(reason)

      // The request has not run, and another server may be configured differently.
      if (otherHosts > 0) {
        this.#failOverFrom(at)
        return this.#post(path, request, token, signal, client, otherHosts - 1)
      }
      throw this.#refused(path, status === 404 ? NO_GATEWAY : reason, httpAccessReason(status, text))
    }

    const { message = `HTTP status ${answer.statusCode}`, code } = refusal
    if (token !== undefined && (code === UNAUTHENTICATED || message.includes(OLD_AUTH_REVISION)))
      return 'stale-token'
    if (UNCERTAIN.includes(code) || (STREAMING.includes(path) && NOT_SERVING.includes(code)))
      throw this.#unreachable(message)
    throw this.#refused(path, message + missingPermission(message, body), accessReasonOf(message))
  }

  #get<Reply>(path: string, signal: AbortSignal): Promise<Reply> {
    const request = { method: 'GET', host: this.#host(), path, headers: {}, body: undefined, signal } as const
    return this.#orUnreachable(this.#gateway.send(request).then(readJson)) as Promise<Reply>
  }

  #host(): string {
    return this.#hosts[this.#at % this.#hosts.length]!
  }

  async #orUnreachable<Answer>(answer: Promise<Answer>): Promise<Answer> {
    try {
      return await answer
    } catch (cause) {
      throw this.#unreachable(shownError(cause), cause)
    }
  }

  #refused(path: string, why: string, reason: AccessReason | undefined): Error {
    return withAccessReason(engineError('ENGINE_REFUSED', `${this.url} refuses ${path}: ${why}`), reason)
  }

  #unreachable(why: string, cause?: unknown): Error {
    const details = { cause, outcome: 'unknown' } as const
    return engineError('ENGINE_UNREACHABLE', `${this.url} did not answer: ${why}`, details)
  }
}

/** The reply to the only request of a stream. An error can follow it, but does not undo it. */
async function readFirstReply(answer: IncomingMessage): Promise<unknown> {
  const [line = ''] = (await readText(answer)).split('\n', 1)
  return JSON.parse(line)
}

/** Yields each line of a stream, and undefined when only a part of a line has arrived. */
async function* linesOf(answer: IncomingMessage): AsyncIterable<string | undefined> {
  let rest = ''
  for await (const chunk of answer.setEncoding('utf8')) {
    // Only the new chunk is searched, since a line can have megabytes.
    const lines = (chunk as string).split('\n')
    lines[0] = rest + lines[0]
    rest = lines.pop()!
    if (lines.length === 0) yield undefined
    yield* lines
  }

  // etcd 3.4 and 3.5 write no line break after the error that ends a stream.
  if (rest !== '') yield rest
}

/** Both refusals have the gRPC code INVALID_ARGUMENT, so only etcd's text tells them apart. */
function accessReasonOf(message: string): AccessReason | undefined {
  if (message.startsWith('etcdserver: user name is empty')) return 'no-password'
  return message.startsWith('etcdserver: authentication failed') ? 'wrong-password' : undefined
}

/** etcd does not say which key it has denied. All keys of one request are below the same prefix. */
function missingPermission(message: string, request: object): string {
  const key = message.includes('permission denied') && /"key":"([^"]+)"/.exec(JSON.stringify(request))?.[1]
  if (!key) return ''
  const prefix = /^.*?fenbu\/|^[^/]*\/?/.exec(Buffer.from(key, 'base64').toString())![0]
  return `; the user needs read and write permission on the prefix ${prefix}`
}
