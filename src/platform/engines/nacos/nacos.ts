import { randomInt } from 'node:crypto'
import type { LookupFunction } from 'node:net'
import {
  BackgroundTask,
  backoffMs,
  boundedWait,
  isFenbuError,
  runWithTimeout,
  sleep,
} from '../../base/index.ts'
import {
  checkClientTls,
  nodeTaskWorld,
  nodeTimers,
  peerTimers,
  rotatingLookup,
  type TlsOptions,
} from '../../host/index.ts'
import { ConnectionLog } from '../connection-log.ts'
import type { EngineCallOptions } from '../engine.ts'
import { closedError, engineError } from '../errors.ts'
import { noAnswerWithin } from '../time-limit.ts'
import { AccessToken } from './access-token.ts'
import { configKeyOf } from './config.ts'
import { CALL_TIMEOUT_MS, NacosConnection } from './connection.ts'
import { NacosHttpApi } from './http-api.ts'
import { checkNaming, serviceKeyOf } from './naming.ts'
import type { NacosMessage } from './payload.ts'
import { grpcAddressOf } from './ports.ts'
import { ERROR_CODE, isSuccess, messageOf, NacosSession, noAnswer } from './session.ts'
import { Subscriptions } from './subscriptions.ts'
import { type NacosUrl, parseNacosUrl } from './url.ts'

/** As in Java's client. The server probes a connection that has been idle for 20 s, and drops it 5 s later. */
const HEALTH_CHECK_MS = 5_000
/** Time for the handshake with one server, in ms. After a silent server, a call with the default timeout still reaches the next. */
const HANDSHAKE_MS = 3_000
/** Deadline of a connection attempt or a health check, in ms. Their requests have shorter timeouts. */
const RUN_TIMEOUT_MS = 60_000
const BACKOFF_MS = 50
const BACKOFF_MS_MAX = 2_000

const HEALTH_CHECK: NacosMessage = { type: 'HealthCheckRequest', body: {} }

/**
 * A client of Nacos 2 and 3, which needs no driver. From its first use, it keeps a session with one of the servers, and
 * moves to the next when that one is lost. A new session has no instances or subscriptions, so its users restore theirs
 * in `onState`.
 */
export class NacosEngine {
  readonly url: NacosUrl
  /** Undefined while there is no connection. */
  current: NacosSession | undefined
  /** The reason why there is no connection. */
  problem: Error | undefined

  readonly #tls: TlsOptions | undefined
  readonly #needsNaming: boolean
  readonly #lookup: LookupFunction = rotatingLookup()
  readonly #http: NacosHttpApi
  readonly #token: AccessToken | undefined
  readonly #log: ConnectionLog
  readonly #task: BackgroundTask
  readonly #listeners = new Set<() => void>()
  readonly #waiters = new Set<{ resolve(session: NacosSession): void; reject(error: unknown): void }>()
  /** Counts the attempts to connect. The random start spreads the clients over a cluster. */
  #attempts: number
  #state: 'new' | 'started' | 'closed' = 'new'

  /**
   * Does no I/O. Throws `ENGINE_URL_INVALID`, and the errors of invalid TLS options. With `needsNaming`, it refuses a server
   * that keeps only configurations.
   */
  constructor(
    url: string,
    tls?: TlsOptions,
    { needsNaming = false }: { readonly needsNaming?: boolean } = {},
  ) {
    this.url = parseNacosUrl(url)
    const { shown, login, hosts } = this.url
    if (tls !== undefined) checkClientTls(tls)

    this.#tls = tls
    this.#needsNaming = needsNaming
    this.#http = new NacosHttpApi(shown, tls)
    this.#token = login && new AccessToken((server) => this.#http.logIn(server, login))
    this.#log = new ConnectionLog('nacos', shown)
    this.#attempts = randomInt(hosts.length)
    this.#task = new BackgroundTask(nodeTaskWorld, {
      run: (signal) => (this.current ? this.#checkHealth(this.current, signal) : this.#connect(signal)),
      timeoutMs: RUN_TIMEOUT_MS,
      intervalMs: HEALTH_CHECK_MS,
      // A server that accepts sessions and drops them at once must not cause a busy loop.
      gapMs: BACKOFF_MS,
      backoffMs: BACKOFF_MS,
      backoffMsMax: BACKOFF_MS_MAX,
      reporter: { failed: (error) => this.#failed(noAnswer(this.url, error)), recovered() {} },
    })
  }

  /** Begins to connect in the background. Idempotent. */
  start(): void {
    if (this.#state !== 'new') return
    this.#state = 'started'
    this.#task.wake()
  }

  /** Calls the listener after each change of `current`. Returns a function that unsubscribes. */
  onState(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /** Waits for a session. Fails with `ENGINE_REFUSED` for a refused login, `ENGINE_UNREACHABLE` or `ENGINE_CLOSED`. */
  async session({ signal, timeoutMs = CALL_TIMEOUT_MS }: EngineCallOptions = {}): Promise<NacosSession> {
    if (this.#state === 'closed') throw closedError(this.url.shown)
    signal?.throwIfAborted()
    this.start()
    if (this.current) return this.current
    if (isFenbuError(this.problem, 'ENGINE_REFUSED')) throw this.problem

    const timedOut = (): Error => this.problem ?? noAnswer(this.url, noAnswerWithin(timeoutMs))
    return await boundedWait<NacosSession>(nodeTimers, { signal, timeoutMs, timedOut }, (resolve, reject) => {
      const waiter = { resolve, reject }
      this.#waiters.add(waiter)
      return () => this.#waiters.delete(waiter)
    })
  }

  /** The product name and version. Only the HTTP port tells the version, and a client without a login need not reach it. */
  async version(options: EngineCallOptions = {}): Promise<string> {
    const { server } = await this.session(options)
    const version = await this.#http.version(server, options).catch(() => undefined)
    return `Nacos ${version ?? 'of unknown version'}`
  }

  async close(): Promise<void> {
    this.#state = 'closed'
    const closed = closedError(this.url.shown)
    for (const waiter of this.#waiters) waiter.reject(closed)

    const stopping = this.#task.stop(closed)
    this.current?.close(closed)
    this.#http.close()
    await stopping
  }

  async #connect(signal: AbortSignal): Promise<void> {
    const { url } = this
    const server = url.hosts[this.#attempts++ % url.hosts.length]!
    const subscriptions = new Subscriptions()
    const connection = new NacosConnection(grpcAddressOf(server), this.#tls, this.#lookup, {
      pushed: (message) => handlePush(session, message),
      closed: (error) => this.#lost(session, error),
    })
    const session = new NacosSession({ url, server, connection, subscriptions, token: this.#token })

    try {
      const bounds = { signal, timeoutMs: HANDSHAKE_MS, timedOut: () => noAnswerWithin(HANDSHAKE_MS) }
      await runWithTimeout(peerTimers, bounds, (limit) => shakeHands(connection, url, limit))
      session.hasNaming = await checkNaming(session, { signal })
      if (this.#needsNaming && !session.hasNaming)
        throw engineError(
          'ENGINE_REFUSED',
          `${url.shown} has no naming service, so it cannot be a registry; start Nacos without the function mode config`,
        )
      signal.throwIfAborted()
      if (connection.isClosed) throw new Error('the server closed the connection')
    } catch (error) {
      connection.close(error as Error)
      throw error
    }

    this.current = session
    this.problem = undefined
    this.#log.connected()
    for (const waiter of this.#waiters) waiter.resolve(session)
    this.#notify()
  }

  /** It needs no login, so a changed password does not cost the process its instances. */
  async #checkHealth(session: NacosSession, signal: AbortSignal): Promise<void> {
    try {
      // Its reply may wait behind a large list.
      const reply = await session.exchange(HEALTH_CHECK, { signal, isLarge: true })
      if (!isSuccess(reply)) throw new Error(messageOf(reply))
    } catch (error) {
      session.close(error as Error)
    }
  }

  #lost(session: NacosSession, cause: Error): void {
    if (session !== this.current) return
    this.current = undefined
    if (this.#state === 'closed') return

    this.problem = noAnswer(this.url, cause)
    this.#log.lost(cause)
    this.#notify()
    this.#task.wake()
  }

  #failed(error: Error): void {
    this.problem = error
    this.#log.failed(error)
    if (isFenbuError(error, 'ENGINE_REFUSED')) for (const waiter of this.#waiters) waiter.reject(error)
  }

  #notify(): void {
    for (const listener of [...this.#listeners]) listener()
  }
}

/** Registers the connection with the server. Only from Nacos 2.3 does the server acknowledge that, so the client polls. */
async function shakeHands(connection: NacosConnection, url: NacosUrl, signal: AbortSignal): Promise<void> {
  // Only a connection of the module `naming` can own instances. The configuration service accepts any.
  const labels = { source: 'sdk', module: 'naming' }
  const body = { clientVersion: 'fenbu', tenant: url.namespace, labels }
  await connection.open({ type: 'ConnectionSetupRequest', body }, signal)

  for (let attempt = 0; ; attempt++) {
    const reply = await connection.exchange(HEALTH_CHECK, {}, { signal })
    if (isSuccess(reply)) return
    if (reply.body['errorCode'] !== ERROR_CODE.unregistered) throw new Error(messageOf(reply))
    await sleep(nodeTimers, backoffMs(5, 200, attempt, Math.random()), signal)
  }
}

function handlePush(session: NacosSession, { type, body }: NacosMessage): void {
  if (type === 'NotifySubscriberRequest') session.subscriptions.notify(serviceKeyOf(body['serviceInfo']))
  if (type === 'ConfigChangeNotifyRequest') session.subscriptions.notify(configKeyOf(body))
  // An operator is spreading the clients over the cluster. The server that the message may name need not be in the URL.
  if (type === 'ConnectResetRequest') session.close(new Error('the server asked this client to reconnect'))
}
