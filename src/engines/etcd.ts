import type { IncomingMessage } from 'node:http'
import { withoutCredentials } from '../base/index.ts'
import { formatAddress, type TlsOptions } from '../host/index.ts'
import type { Engine, EngineCallOptions, EngineHealth } from './engine.ts'
import { engineUrl } from './engine-url.ts'
import { engineError } from './errors.ts'
import { EtcdGateway, readJson } from './etcd-gateway.ts'
import { parseHosts } from './hosts.ts'

const CALL_TIMEOUT_MS = 5_000
const PORT_DEFAULT = 2379
const PARTS = /^etcd:\/\/(?:([^/?#@:]+):([^/?#@]*)@)?([^/?#@]+)\/?$/
/** Codes of gRPC after which nobody knows whether the request ran: unknown, deadline exceeded, unavailable. */
const UNCERTAIN: readonly unknown[] = [2, 4, 14]
/** Tokens end with time, with the server that gave them, and when rights change; the request did not run. */
const UNAUTHENTICATED = 16
const OLD_RIGHTS = 'revision of auth store is old'

/** An etcd from 3.4 on, by the JSON gateway that each of its servers has; needs no driver. */
export interface EtcdEngine extends Engine {
  /** Fails with `ENGINE_UNREACHABLE` or `ENGINE_REFUSED`; the outcome says whether it may have run. */
  call<Reply>(path: string, request: object, options?: EngineCallOptions): Promise<Reply>
  /** The replies to one request, for as long as the server sends them; ends with the signal's reason. */
  stream<Reply>(path: string, request: object, signal: AbortSignal): AsyncIterable<Reply>
}

interface User {
  readonly name: string
  readonly password: string
}

/** `etcd://user:password@host:port,host:port`. Calls go to one server, and to the next one when it does not answer. */
export function openEtcd(url: string, tls?: TlsOptions): EtcdEngine {
  const [, name, password, hosts] = PARTS.exec(engineUrl(url)) ?? []
  if (hosts === undefined)
    throw engineError(
      'ENGINE_URL_INVALID',
      `${withoutCredentials(url)} cannot be understood; write etcd://user:password@host:port,host:port`,
    )
  return new Etcd(
    withoutCredentials(url),
    parseHosts(hosts, PORT_DEFAULT).map(formatAddress),
    name === undefined
      ? undefined
      : { name: decodeURIComponent(name), password: decodeURIComponent(password ?? '') },
    new EtcdGateway(tls),
  )
}

interface GatewayError {
  readonly message?: string
  readonly code?: number
}

class Etcd implements EtcdEngine {
  readonly name = 'etcd'
  readonly url: string
  readonly #hosts: readonly string[]
  readonly #user: User | undefined
  readonly #gateway: EtcdGateway
  #at = 0
  /** What a server gave for the password. */
  #token: string | undefined

  constructor(url: string, hosts: readonly string[], user: User | undefined, gateway: EtcdGateway) {
    this.url = url
    this.#hosts = hosts
    this.#user = user
    this.#gateway = gateway
  }

  async call<Reply>(path: string, request: object, options: EngineCallOptions = {}): Promise<Reply> {
    const { timeoutMs = CALL_TIMEOUT_MS, signal } = options
    const limit = AbortSignal.timeout(timeoutMs)
    const answer = await this.#ask(path, request, signal ? AbortSignal.any([signal, limit]) : limit)
    return (await this.#heard(readJson(answer))) as Reply
  }

  async *stream<Reply>(path: string, request: object, signal: AbortSignal): AsyncIterable<Reply> {
    const answer = await this.#ask(path, request, signal)
    let text = ''
    for await (const chunk of answer.setEncoding('utf8')) {
      const lines = (text + chunk).split('\n')
      text = lines.pop()!
      for (const line of lines) yield (JSON.parse(line) as { readonly result: Reply }).result
    }
  }

  async ready(options?: EngineCallOptions): Promise<void> {
    await this.version(options)
  }

  async version(options?: EngineCallOptions): Promise<string> {
    const { version } = await this.call<{ readonly version: string }>('maintenance/status', {}, options)
    return `etcd ${version}`
  }

  async health(options?: EngineCallOptions): Promise<EngineHealth> {
    const startMs = performance.now()
    try {
      await this.ready(options)
      return { state: 'up', roundTripMs: performance.now() - startMs, problem: undefined }
    } catch (error) {
      return { state: 'down', roundTripMs: undefined, problem: String(error) }
    }
  }

  async close(): Promise<void> {
    this.#gateway.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** Once more with a new token if the one that was shown is none any more. */
  async #ask(path: string, request: object, signal: AbortSignal): Promise<IncomingMessage> {
    const shown = await this.#tokenOf(this.#user, signal)
    const answer = await this.#post(path, request, shown, signal)
    if (answer !== 'stale-token') return answer
    if (this.#token === shown) this.#token = undefined
    const again = await this.#post(path, request, await this.#tokenOf(this.#user, signal), signal)
    if (again !== 'stale-token') return again
    throw engineError(
      'ENGINE_REFUSED',
      `${this.url} refuses ${path}: it does not know the token that it gave`,
    )
  }

  async #tokenOf(user: User | undefined, signal: AbortSignal): Promise<string | undefined> {
    if (user === undefined || this.#token !== undefined) return this.#token
    const answer = await this.#post('auth/authenticate', user, undefined, signal)
    if (answer !== 'stale-token')
      this.#token = ((await this.#heard(readJson(answer))) as { readonly token: string }).token
    return this.#token
  }

  async #post(
    path: string,
    request: object,
    token: string | undefined,
    signal: AbortSignal,
  ): Promise<IncomingMessage | 'stale-token'> {
    const host = this.#hosts[this.#at % this.#hosts.length]!
    const answer = await this.#heard(this.#gateway.post(host, path, request, token, signal))
    if (answer.statusCode === 200) return answer
    const refusal = (await this.#heard(readJson(answer))) as GatewayError
    const { message = `HTTP status ${answer.statusCode}`, code } = refusal
    if (token !== undefined && (code === UNAUTHENTICATED || message.includes(OLD_RIGHTS)))
      return 'stale-token'
    if (UNCERTAIN.includes(code)) throw this.#unanswered(message)
    throw engineError('ENGINE_REFUSED', `${this.url} refuses ${path}: ${message}`)
  }

  async #heard<Answer>(answer: Promise<Answer>): Promise<Answer> {
    try {
      return await answer
    } catch (cause) {
      throw this.#unanswered(String(cause), cause)
    }
  }

  #unanswered(why: string, cause?: unknown): Error {
    this.#at++
    const details = { cause, outcome: 'unknown' } as const
    return engineError('ENGINE_UNREACHABLE', `${this.url} did not answer: ${why}`, details)
  }
}
