import { createHash } from 'node:crypto'
import { withoutCredentials } from '../base/index.ts'
import { loadDriver } from './driver.ts'
import type { Engine, EngineCallOptions, EngineHealth } from './engine.ts'
import { engineError } from './errors.ts'
import { Subscriptions } from './subscriptions.ts'
import { withinTime } from './time-limit.ts'

const CALL_TIMEOUT_MS = 5_000

/** What is used of a client of the package `ioredis`. */
export interface RedisClient {
  eval(script: string, keys: number, ...args: string[]): Promise<unknown>
  evalsha(sha1: string, keys: number, ...args: string[]): Promise<unknown>
  config(subcommand: 'GET', name: string): Promise<unknown>
  ping(): Promise<unknown>
  info(section: string): Promise<string>
  /** Another connection with the same options: one that subscribes can do nothing else. */
  duplicate(): RedisClient
  subscribe(channel: string): Promise<unknown>
  unsubscribe(channel: string): Promise<unknown>
  on(event: 'message', listener: (channel: string, message: string) => void): unknown
  on(event: 'error' | 'close', listener: () => void): unknown
  disconnect(): void
}

/** A script in Lua, which the server runs as one step. */
export interface RedisScript {
  readonly text: string
  readonly sha1: string
}

export function redisScript(text: string): RedisScript {
  return { text, sha1: createHash('sha1').update(text).digest('hex') }
}

export interface RedisEngine extends Engine {
  /** Fails with `ENGINE_UNREACHABLE` or `ENGINE_REFUSED`; the outcome says whether it may have run. */
  run(script: RedisScript, keys: readonly string[], args: readonly string[]): Promise<unknown>
  /** Calls the listener for what is published there, from when this resolves; returns what ends it. */
  subscribe(channel: string, listener: () => void): Promise<() => void>
  /** A setting that `info` does not show. */
  config(name: string): Promise<string | undefined>
  /** Its settings and its state, a line for each. */
  info(options?: EngineCallOptions): Promise<string>
}

/** One connection to a Redis, and a second one once something subscribes. A client that is handed in stays open. */
export async function openRedis(to: string | RedisClient): Promise<RedisEngine> {
  if (typeof to !== 'string') return new Redis(to, 'redis: a client that was handed in', false)
  if (!URL.canParse(to))
    throw engineError(
      'ENGINE_URL_INVALID',
      `${withoutCredentials(to)} cannot be understood; write redis://user:password@host:6379, with a / in the password as %2F`,
    )
  const driver = { scheme: 'redis', name: 'redis', driver: 'ioredis' }
  const { Redis: Client } = await loadDriver(driver, () => import('ioredis'))
  // A command whose connection ends is not sent again by the driver: whoever asked decides.
  const client: RedisClient = new Client(to.replace(/^valkey/i, 'redis'), {
    lazyConnect: true,
    maxRetriesPerRequest: 0,
    autoResendUnfulfilledCommands: false,
  })
  return new Redis(client, withoutCredentials(to), true)
}

class Redis implements RedisEngine {
  readonly name = 'redis'
  readonly url: string
  readonly #client: RedisClient
  readonly #own: boolean
  #subscriber: RedisClient | undefined
  readonly #subscriptions = new Subscriptions(
    async (channel) => void (await this.#asked(this.#subscribing().subscribe(channel))),
    async (channel) => void (await this.#subscribing().unsubscribe(channel)),
  )

  constructor(client: RedisClient, url: string, own: boolean) {
    this.url = url
    this.#client = client
    this.#own = own
    // Commands fail with what is wrong; without a listener the driver prints it, too.
    if (own) client.on('error', () => {})
  }

  async run({ text, sha1 }: RedisScript, keys: readonly string[], args: readonly string[]): Promise<unknown> {
    const given = [...keys, ...args]
    try {
      return await this.#asked(this.#client.evalsha(sha1, keys.length, ...given))
    } catch (error) {
      if (!String((error as Error).cause).includes('NOSCRIPT')) throw error
      return await this.#asked(this.#client.eval(text, keys.length, ...given))
    }
  }

  subscribe(channel: string, listener: () => void): Promise<() => void> {
    return this.#subscriptions.add(channel, listener)
  }

  async ready(options: EngineCallOptions = {}): Promise<void> {
    await this.#asked(this.#client.ping(), options)
  }

  async version(options: EngineCallOptions = {}): Promise<string> {
    const [, version = 'of unknown version'] = /redis_version:(\S+)/.exec(await this.info(options)) ?? []
    return `Redis ${version}`
  }

  info(options: EngineCallOptions = {}): Promise<string> {
    return this.#asked(this.#client.info('default'), options)
  }

  async config(name: string): Promise<string | undefined> {
    // Name and value, as a list or as a map, by the version of the protocol.
    return Object.values((await this.#asked(this.#client.config('GET', name))) as object).at(-1)
  }

  async health(options: EngineCallOptions = {}): Promise<EngineHealth> {
    const startMs = performance.now()
    try {
      await this.ready(options)
      return { state: 'up', roundTripMs: performance.now() - startMs, problem: undefined }
    } catch (error) {
      return { state: 'down', roundTripMs: undefined, problem: String(error) }
    }
  }

  async close(): Promise<void> {
    this.#subscriber?.disconnect()
    if (this.#own) this.#client.disconnect()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #subscribing(): RedisClient {
    if (this.#subscriber === undefined) {
      this.#subscriber = this.#client.duplicate()
      this.#subscriber.on('error', () => {})
      this.#subscriber.on('close', () => this.#subscriptions.lost())
      this.#subscriber.on('message', (channel) => this.#subscriptions.heard(channel))
    }
    return this.#subscriber
  }

  async #asked<Reply>(reply: Promise<Reply>, options: EngineCallOptions = {}): Promise<Reply> {
    const { timeoutMs = CALL_TIMEOUT_MS, signal } = options
    try {
      return await withinTime(reply, { timeoutMs, signal })
    } catch (cause) {
      signal?.throwIfAborted()
      if ((cause as Error).name === 'ReplyError')
        throw engineError('ENGINE_REFUSED', `${this.url} refuses: ${(cause as Error).message}`, { cause })
      const details = { cause, outcome: 'unknown' } as const
      throw engineError('ENGINE_UNREACHABLE', `${this.url} did not answer: ${String(cause)}`, details)
    }
  }
}
