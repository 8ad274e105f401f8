import { abortableWait, withoutCredentials } from '../../base/index.ts'
import { type Address, keepAlive, peerTimers, type TlsOptions } from '../../host/index.ts'
import { ConnectionLog } from '../connection-log.ts'
import { type Engine, type EngineCallOptions, type EngineHealth, healthOf } from '../engine.ts'
import { closedError } from '../errors.ts'
import { idleTimers, noAnswerWithin, TimeLimitError } from '../time-limit.ts'
import type { RedisClient } from './client.ts'
import { answeringNode, findSeed, primariesOf, primaryOf, reloadSlots } from './cluster.ts'
import {
  bytesReceivedBy,
  type CreateClient,
  clientOfNode,
  clientsOfUrl,
  databaseOf,
  duplicatesOf,
  needsSubstitute,
  type RedisClientFactory,
  RedisConnection,
} from './connection.ts'
import { DuplicateCredentials } from './credentials.ts'
import { type RedisRequest, redisFailure } from './failures.ts'
import { redisSetting } from './findings.ts'
import type { RedisScript } from './scripts.ts'
import { ignoreOtherPrimaries } from './sentinel.ts'
import { SocketCorker } from './socket-corker.ts'
import { RedisSubscriber } from './subscriber.ts'
import { checkRedisDatabase } from './url.ts'

const CALL_TIMEOUT_MS = 5_000
/** After a command on a Cluster has timed out, the nodes get this share of its timeout to answer a ping. */
const NODE_CHECK_SHARE = 0.25
/** Number of keys that one step of a scan examines. */
const SCAN_KEYS = 1_000

/** Replies of a server that is not the primary, or not any more. The command did not run. */
const NOT_PRIMARY = /\b(READONLY|MASTERDOWN)\b/
/** The error of a client without an offline queue that is not connected. The command was not sent. */
const NOT_CONNECTED = /enableOfflineQueue/
const NOT_AUTHENTICATED = /\b(NOAUTH|WRONGPASS)\b/
/** A `slotScript` has removed its keys on the old node of a migrating slot. */
const KEY_NOT_LOCAL = /non local key/

interface Scanning extends RedisClient {
  scan(cursor: string, ...options: (string | number)[]): Promise<[cursor: string, keys: string[]]>
}

interface SendOptions extends EngineCallOptions {
  /** True once the command was sent again with newer credentials. A getter may give new ones each time. */
  readonly hasNewCredentials?: boolean
}

interface FailedCommand<Reply> {
  readonly connection: RedisConnection
  readonly client: RedisClient
  readonly command: (client: RedisClient) => Promise<Reply>
  readonly options: SendOptions
  readonly describe: (() => RedisRequest) | undefined
  /** True if the reply to another command, which has `isLarge`, was arriving meanwhile. */
  readonly isBehindLargeReply: boolean
}

export interface RedisEngine extends Engine {
  /** True for a Redis Cluster, where all keys of a script must be in one slot. */
  readonly isCluster: boolean
  /** Names the shard that serves the key. Empty for a single server, and until a Cluster has answered. */
  shardOf(key: string): string
  /** Fails with `ENGINE_UNREACHABLE` or `ENGINE_REFUSED`; the outcome says whether it may have run. */
  run(
    script: RedisScript,
    keys: readonly string[],
    args: readonly string[],
    options?: EngineCallOptions,
  ): Promise<unknown>
  /**
   * Calls the listener for each message, and whenever one may have been missed; resolves with a function that unsubscribes.
   * The channel gets the client's `keyPrefix`, as does one that a script derives from a key.
   */
  subscribe(channel: string, listener: () => void): Promise<() => void>
  /**
   * Yields the keys that match a glob pattern, in batches, from every shard. Neither the pattern nor the keys have the client's
   * `keyPrefix`. A key may occur twice.
   */
  scan(pattern: string, options?: EngineCallOptions): AsyncIterable<readonly string[]>
  /** Reads a setting with `config get`. */
  config(name: string): Promise<string | undefined>
  /** Returns the output of `info`. */
  info(options?: EngineCallOptions): Promise<string>
}

/**
 * One connection to Redis or Valkey, and one each for subscriptions and renewals, opened on first use. A connection that does not answer, or that leads to a
 * replica, is replaced. The application's client is used until that happens to it, and is never closed. Some clients are
 * only duplicated (`needsSubstitute`).
 */
export async function openRedis(to: string | RedisClient, tls?: TlsOptions): Promise<RedisEngine> {
  if (typeof to !== 'string') return new Redis('redis: a client that was handed in', duplicatesOf(to), to)
  checkRedisDatabase(to)
  return new Redis(withoutCredentials(to), await clientsOfUrl(to, tls))
}

class Redis implements RedisEngine {
  readonly name = 'redis'
  readonly url: string
  readonly isCluster: boolean
  readonly #log: ConnectionLog
  readonly #keyPrefix: string
  readonly #borrowed: RedisClient | undefined
  /** Clients that have confirmed their database. */
  readonly #selected = new WeakSet<RedisClient>()
  /** The confirmations in flight. */
  readonly #selecting = new WeakMap<RedisClient, Promise<void>>()
  /** The latest connection error of each client. The driver does not pass it to the commands that it fails. */
  readonly #socketErrors = new WeakMap<RedisClient, unknown>()
  readonly #commands: RedisConnection
  readonly #renewals: RedisConnection
  /** Takes the place of `#commands` for an application's client that is only duplicated. */
  readonly #substitute: RedisConnection | undefined
  readonly #factory: RedisClientFactory
  /** By shard. Any node of a Cluster delivers every message, but a channel must not depend on another shard than its key does. */
  readonly #subscribers = new Map<string, RedisSubscriber>()
  /** The `Cluster` that has last carried a command other than a renewal. Its slot map outlives its connections. */
  #lastCluster: RedisClient | undefined
  /** The node that answered after the last timeout on a Cluster. New clients start from it. */
  #seed: Address | undefined
  /** Clients of a Cluster on which a command has timed out. */
  readonly #timedOut = new WeakSet<RedisClient>()
  readonly #corker = new SocketCorker()
  /** Number of commands that await their reply. */
  #inFlight = 0
  /** Those with `isLarge`. A command that times out while such a reply is arriving does not end the connection. */
  #largeInFlight = 0
  #isClosed = false
  /** Undefined for a URL. */
  readonly #credentials: DuplicateCredentials | undefined
  /** An open engine keeps the process alive, also while it has no connection. */
  #stopKeepAlive: (() => void) | undefined

  constructor(url: string, factory: RedisClientFactory, borrowed?: RedisClient) {
    this.url = url
    this.#log = new ConnectionLog(this.name, url)
    this.#borrowed = borrowed
    this.#factory = factory
    this.#credentials = borrowed && new DuplicateCredentials(borrowed)
    const create: CreateClient = (connection) => this.#observed(factory(this.#seed), connection)

    const onDiscard = (): void => {
      this.#stopKeepAlive ??= keepAlive()
      // The subscriber leads to the same server as the connection that was found to be bad.
      if (!this.isCluster) this.#subscribers.get('')?.reconnect()
    }
    this.#commands = new RedisConnection(create, onDiscard, borrowed)

    // An application that ends its own client, without closing this engine, expects its process to exit.
    const endingWithBorrowed = (): RedisConnection => {
      const discard = (): void => connection.discard()
      const open = (): RedisClient => {
        borrowed?.on('end', discard)
        return create(connection)
      }
      const connection = new RedisConnection(open, () => borrowed?.off?.('end', discard))
      return connection
    }
    this.#renewals = endingWithBorrowed()
    this.#substitute = borrowed && needsSubstitute(borrowed) ? endingWithBorrowed() : undefined

    const { isCluster = false, options } = this.#commands.client()
    this.isCluster = isCluster
    this.#keyPrefix = options?.keyPrefix ?? ''
  }

  get problem(): Error | undefined {
    return this.#log.problem
  }

  shardOf(key: string): string {
    return (this.#lastCluster && primaryOf(this.#lastCluster, this.#keyPrefix + key)) ?? ''
  }

  run(
    script: RedisScript,
    keys: readonly string[],
    args: readonly string[],
    options?: EngineCallOptions,
  ): Promise<unknown> {
    let used: RedisClient | undefined
    const evaluate = (client: RedisClient): Promise<unknown> => {
      used = client
      const signal = options?.signal
      if (!client.isCluster || !script.onCluster) return evaluateOn(client, script, keys, args, signal)
      const undeclared = keys.slice(1).map((key) => this.#keyPrefix + key)
      return evaluateOn(client, script.onCluster, keys.slice(0, 1), [...args, ...undeclared], signal)
    }
    const describe = (): RedisRequest => ({
      script: (this.isCluster && script.onCluster) || script,
      key: this.#keyPrefix + (keys[0] ?? ''),
    })
    const connection = this.#connectionFor(options)
    return this.#send(connection, evaluate, options, describe).catch((error: unknown) => {
      const cause = (error as Error | undefined)?.cause
      // After a failover the address leads to the new primary, and so does a new client.
      const mayReachPrimary = isNotPrimary(cause) && !connection.has(used)
      if (!mayReachPrimary && !(script.onCluster && KEY_NOT_LOCAL.test(String(cause)))) throw error
      return this.#send(connection, evaluate, options, describe)
    })
  }

  async subscribe(channel: string, listener: () => void): Promise<() => void> {
    const isKnown = !this.isCluster || this.#subscribers.has(this.shardOf(channel))
    const node = isKnown ? undefined : await this.#send(this.#connectionFor(), answeringNode)
    if (this.#isClosed) throw closedError(this.url)

    const shard = this.shardOf(channel)
    let subscriber = this.#subscribers.get(shard)
    if (subscriber === undefined) {
      subscriber = this.#openSubscriber(channel, node)
      this.#subscribers.set(shard, subscriber)
    }
    return await subscriber.add(this.#keyPrefix + channel, listener)
  }

  async *scan(pattern: string, options?: EngineCallOptions): AsyncIterable<readonly string[]> {
    const connection = this.#connectionFor()
    const match = this.#keyPrefix.replace(/[*?[\\]/g, '\\$&') + pattern

    // A cursor is valid only on the server that issued it.
    for (const server of await this.#send(connection, primariesOf, options)) {
      let cursor = '0'
      do {
        const step = () => (server as Scanning).scan(cursor, 'MATCH', match, 'COUNT', SCAN_KEYS)
        const [next, keys] = await this.#send(connection, step, options)
        yield keys.map((key) => key.slice(this.#keyPrefix.length))
        cursor = next
      } while (cursor !== '0')
    }
  }

  async ready(options?: EngineCallOptions): Promise<void> {
    await this.#send(this.#connectionFor(options), pingAny, options)
  }

  async version(options?: EngineCallOptions): Promise<string> {
    const info = await this.info(options)
    // For compatibility, Valkey also reports the version of Redis that it was forked from.
    const valkey = redisSetting(info, 'valkey_version')
    return valkey
      ? `Valkey ${valkey}`
      : `Redis ${redisSetting(info, 'redis_version') || 'of unknown version'}`
  }

  info(options?: EngineCallOptions): Promise<string> {
    const connection = this.#connectionFor()
    const ask = async (client: RedisClient): Promise<string> => {
      const info = await (client.isCluster ? await answeringNode(client) : client).info('default')
      if (!client.isCluster && redisSetting(info, 'role') === 'slave') connection.leaveReplica(client)
      return info
    }
    return this.#send(connection, ask, options)
  }

  async config(name: string): Promise<string | undefined> {
    const reply = await this.#send(this.#connectionFor(), (client) => client.config('GET', name))
    // The reply is a list in RESP2 and a map in RESP3.
    return Object.values(reply as object).at(-1)
  }

  health(options?: EngineCallOptions): Promise<EngineHealth> {
    return healthOf(() => this.#send(this.#connectionFor(), pingAny, options))
  }

  async close(): Promise<void> {
    this.#isClosed = true
    for (const subscriber of this.#subscribers.values()) subscriber.close()
    this.#renewals.close()
    this.#substitute?.close()
    this.#commands.close()
    this.#stopKeepAlive?.()
    this.#stopKeepAlive = undefined
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #connectionFor(options?: EngineCallOptions): RedisConnection {
    if (this.#credentials?.areRefused || this.#borrowed?.status === 'end') return this.#commands
    return options?.isRenewal ? this.#renewals : (this.#substitute ?? this.#commands)
  }

  /** Prepares a new client of fenbu's own. */
  #observed(client: RedisClient, connection: RedisConnection): RedisClient {
    ignoreOtherPrimaries(client)
    // Without a listener, the driver prints the error.
    client.on('error', (error) => this.#socketErrors.set(client, error))
    client.on('ready', () => this.#socketErrors.delete(client))

    // An open connection stays, because the server may not accept the new password yet.
    this.#credentials?.noteCreated(client)
    client.on('close', () => {
      this.#selected.delete(client)
      if (this.#credentials?.isOutdated(client)) connection.replace(client)
    })
    return client
  }

  /** On a Cluster, `node` is any of its nodes, and each connection of the subscriber leads to the channel's current primary. */
  #openSubscriber(channel: string, node: RedisClient | undefined): RedisSubscriber {
    const describe = (): RedisRequest => ({ key: this.#keyPrefix + channel })
    const create: CreateClient = (connection) => {
      const shard = this.shardOf(channel)
      const client = node && shard ? clientOfNode(node, shard, this.#credentials?.ofNode) : this.#factory()
      return this.#observed(client, connection)
    }
    return new RedisSubscriber(create, (connection, command) =>
      this.#send(connection, command, {}, describe).catch((error: unknown) => {
        // A replica may have been promoted, which a process that only listens would not learn.
        if (node) void this.#send(this.#connectionFor(), reloadSlots).catch(() => {})
        throw error
      }),
    )
  }

  /**
   * On a Cluster only one shard may be silent, so the commands in flight to the others get their replies first. Disconnecting
   * just the silent node would make the driver resend its commands, long after their callers have given up.
   */
  #replaceSilent(connection: RedisConnection, client: RedisClient, timeoutMs: number): void {
    const isCurrent = connection.has(client)
    if (!client.isCluster || client.status !== 'ready') connection.discard(client)
    if (!client.isCluster || !isCurrent || this.#timedOut.has(client)) return

    this.#timedOut.add(client)
    // The client may have failed to connect because of its seed.
    if (client.status !== 'ready') this.#seed = undefined
    const connected = [client, this.#lastCluster, this.#borrowed].find((each) => each?.status === 'ready')
    if (connected === undefined) return
    void findSeed(connected, timeoutMs * NODE_CHECK_SHARE).then((seed) => {
      this.#seed = seed
      connection.replace(client)
    })
  }

  /** Sends a command and waits for its reply, its timeout or its signal. Every command takes this path, so it is a single wait. */
  #send<Reply>(
    connection: RedisConnection,
    command: (client: RedisClient) => Promise<Reply>,
    options: SendOptions = {},
    describe?: () => RedisRequest,
  ): Promise<Reply> {
    const { timeoutMs = CALL_TIMEOUT_MS, signal, isLarge } = options
    return abortableWait(signal, (resolve) => {
      if (this.#isClosed) throw closedError(this.url)
      const client = connection.client()
      // A lone command is written at once.
      if (this.#inFlight > 0) this.#corker.hold(client)
      // A command must not be sent, or sent again, after its caller has stopped waiting.
      let isAwaited = true
      const selecting = this.#confirmDatabase(client)
      const reply = selecting
        ? selecting.then(() => (isAwaited ? command(client) : Promise.reject(signal?.reason)))
        : command(client)

      connection.begin(client)
      this.#inFlight++
      if (isLarge) this.#largeInFlight++
      const received = this.#largeInFlight > 0 ? bytesReceivedBy(client) : undefined

      const fail = (cause: unknown): void => {
        if (!isAwaited) return
        const isBehindLargeReply = !isLarge && received !== undefined && received !== bytesReceivedBy(client)
        const failed = { connection, client, command, options, describe, isBehindLargeReply }
        resolve(this.#recover(failed, cause as Error))
      }
      const timers = isLarge ? idleTimers(() => bytesReceivedBy(client)) : peerTimers
      const timer = timers.after(timeoutMs, () => fail(noAnswerWithin(timeoutMs)))
      // The application's client may be ready already, so a reply is the evidence of a login.
      if (!this.#log.isUp)
        reply.then(
          () => this.#log.connected(),
          () => {},
        )
      reply.then(resolve, fail)

      return () => {
        isAwaited = false
        timer.cancel()
        if (client.isCluster && client.status === 'ready' && connection === this.#connectionFor())
          this.#lastCluster = client
        connection.end(client)
        this.#inFlight--
        if (isLarge) this.#largeInFlight--
      }
    })
  }

  /** Replaces a client that the failure shows to be bad. Sends the command again if that client could not take it, and rejects otherwise. */
  async #recover<Reply>(failed: FailedCommand<Reply>, cause: Error): Promise<Reply> {
    const { connection, client, command, options, describe, isBehindLargeReply } = failed
    const { message } = cause
    if (client === this.#borrowed && NOT_CONNECTED.test(message)) {
      connection.discard(client)
      return await this.#send(connection, command, options, describe)
    }

    const isOutdated = this.#credentials?.isOutdated(client)
    if (
      this.#credentials &&
      client !== this.#borrowed &&
      !this.#isClosed &&
      NOT_AUTHENTICATED.test(message)
    ) {
      if (isOutdated && !options.hasNewCredentials) {
        connection.replace(client)
        return await this.#send(connection, command, { ...options, hasNewCredentials: true }, describe)
      }

      // The options have no valid password, but the application's own connection may be logged in.
      if (connection === this.#renewals || connection === this.#substitute) {
        this.#credentials.noteRefused()
        connection.discard(client)
        return await this.#send(this.#commands, command, options, describe)
      }
      if (connection.returnToBorrowed(client)) return await this.#send(connection, command, options, describe)
    }

    // The second kind of timeout is the `commandTimeout` of the application's client.
    if ((cause instanceof TimeLimitError || message === 'Command timed out') && !isBehindLargeReply)
      this.#replaceSilent(connection, client, options.timeoutMs ?? CALL_TIMEOUT_MS)
    if (isNotPrimary(cause)) connection.leaveReplica(client)
    // A `Cluster` can hide the refused login of one node behind another error.
    if (isOutdated && cause.name !== 'ReplyError') connection.replace(client)
    const failure = redisFailure(this.url, cause, this.#socketErrors.get(client), describe?.())
    if (!this.#isClosed) this.#log.failed(failure)
    throw failure
  }

  /**
   * After a refused `SELECT` the driver continues in database 0, so commands wait until the server has accepted one. They share
   * that wait, which keeps their order. Returns undefined if there is nothing to wait for.
   */
  #confirmDatabase(client: RedisClient): Promise<void> | undefined {
    const db = databaseOf(client)
    if (db === 0 || this.#selected.has(client)) return undefined
    let selecting = this.#selecting.get(client)
    if (selecting === undefined) {
      selecting = client.select(db).then(() => {})
      const end = (): boolean => this.#selecting.delete(client)
      selecting.then(() => end() && this.#selected.add(client), end)
      this.#selecting.set(client, selecting)
    }
    return selecting
  }
}

function evaluateOn(
  client: RedisClient,
  { text, sha1 }: RedisScript,
  keys: readonly string[],
  args: readonly string[],
  signal: AbortSignal | undefined,
): Promise<unknown> {
  return client.evalsha(sha1, keys.length, ...keys, ...args).catch((error: unknown) => {
    if (!String(error).includes('NOSCRIPT')) throw error
    // The script would run after the commands with which its caller has undone it.
    signal?.throwIfAborted()
    return client.eval(text, keys.length, ...keys, ...args)
  })
}

/** A `Cluster` is usable if any shard answers. */
function pingAny(client: RedisClient): Promise<unknown> {
  return client.isCluster ? answeringNode(client) : client.ping()
}

/** True for the driver's error from a server that is not the primary. */
export function isNotPrimary(error: unknown): boolean {
  return error instanceof Error && error.name === 'ReplyError' && NOT_PRIMARY.test(error.message)
}
