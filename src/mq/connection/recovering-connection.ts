import { boundedWait, type FenbuError, type Timer } from '../../platform/base/index.ts'
import { ConnectionLog } from '../../platform/engines/shared.ts'
import {
  type Address,
  type Connection,
  dial,
  type Protocol,
  reconnectDelayMs,
  ServerSelector,
  type TlsOptions,
} from '../../platform/host/index.ts'
import { brokerFrameBytes, PROTOCOL_HEADER } from '../../protocols/amqp/index.ts'
import { mqClientError } from '../errors.ts'
import type { TopologyHistory } from '../topology/topology.ts'
import type { MqClientWorld } from '../world.ts'
import { BrokerLink, isRefusal } from './broker-link.ts'
import type { HandshakeSettings } from './client-handshake.ts'
import { isChannelLimit } from './refusals.ts'
import type { MqUrl } from './url.ts'

/** Longest backoff between connection attempts. */
const RECONNECT_DELAY_MS_MAX = 2_000

/** A publisher or consumer that must set up its channels again after every reconnect. */
export interface ConnectionListener {
  /** A new connection is open. All channels of the previous one have been closed. */
  opened(link: BrokerLink): void
  /** The broker refused the client. The connection keeps retrying, but waiting callers should fail now. */
  refused(reason: FenbuError): void
  /** The broker has blocked publishers. */
  blocked?(): void
  /** The broker has unblocked publishers. */
  unblocked?(): void
}

export interface ConnectionSetup {
  readonly url: MqUrl
  readonly handshake: HandshakeSettings
  readonly tls: TlsOptions | undefined
  /** Maximum size of the socket's write buffer, in bytes. */
  readonly maxUnsentBytes: number
  readonly history: TopologyHistory
}

/** `idle`: not used yet. `blocked`: connected, but the broker has blocked publishers. */
export type ConnectionState = 'idle' | 'connecting' | 'connected' | 'blocked' | 'closed'

interface Waiter {
  readonly opened: () => void
  readonly failed: (error: FenbuError) => void
}

const protocol: Protocol = {
  name: 'AMQP',
  servedBy: 'RabbitMQ or a fenbu server',
  frameLength: brokerFrameBytes,
}

/**
 * A connection that reconnects by itself, to the first broker that answers, with backoff. Its listeners are notified of each new
 * `BrokerLink`, so that they reopen their channels.
 */
export class RecoveringConnection {
  readonly #setup: ConnectionSetup
  readonly #world: MqClientWorld
  readonly #servers: ServerSelector<Address>
  readonly #log: ConnectionLog
  readonly #listeners = new Set<ConnectionListener>()
  readonly #waiters = new Set<Waiter>()
  #attempt: AbortController | undefined
  #backoff: Timer | undefined
  /** The current link, open or still in its handshake. */
  #link: BrokerLink | undefined
  #isOpen = false
  /** Consecutive failures, including connections that broke soon after opening. */
  #failures = 0
  #openedMs = 0
  #problem: FenbuError | undefined
  /** The last reason that a broker gave for closing the connection, until that host is tried again. */
  #brokerClose: { readonly host: Address; readonly reason: FenbuError } | undefined
  #product: string | undefined
  #isClosed = false

  constructor(setup: ConnectionSetup, world: MqClientWorld) {
    this.#setup = setup
    this.#world = world
    this.#log = new ConnectionLog('amqp', setup.url.shown)
    this.#servers = new ServerSelector(setup.url.hosts, world.unrefTimers, world.random)
  }

  get state(): ConnectionState {
    if (this.#isClosed) return 'closed'
    if (this.#isOpen) return this.#link?.blockedBy === undefined ? 'connected' : 'blocked'
    return this.#attempt || this.#backoff || this.#link ? 'connecting' : 'idle'
  }

  /** The current link, if its handshake has completed. */
  get link(): BrokerLink | undefined {
    return this.#isOpen ? this.#link : undefined
  }

  /** The broker's product and version; undefined before the first connection. */
  get product(): string | undefined {
    return this.#product
  }

  /** The reason why the connection is down or blocked; undefined if it is neither. */
  get problem(): string | undefined {
    if (this.#isOpen) return this.#link?.blockedBy && `the broker is blocked: ${this.#link.blockedBy}`
    return this.#problem?.message
  }

  /** The reason for which the broker refuses the login, or this client its certificate. */
  get refusal(): string | undefined {
    return this.#log.refusal?.message
  }

  /** The error of the last failed attempt, or the reason that another host gave for closing the connection. */
  get lastFailure(): FenbuError | undefined {
    return this.#problem
  }

  /** Does not start connecting. Notifies the listener at once if the connection is open. */
  addListener(listener: ConnectionListener): void {
    this.#listeners.add(listener)
    if (this.link) listener.opened(this.link)
  }

  removeListener(listener: ConnectionListener): void {
    this.#listeners.delete(listener)
  }

  /** Starts connecting, unless that has begun already. */
  open(): void {
    if (this.state === 'idle') this.#dial()
  }

  /** Resolves with the open link. Rejects with the broker's refusal, `MQ_UNREACHABLE` or `MQ_CLOSED`. */
  async whenOpen(limits: { readonly timeoutMs: number; readonly signal?: AbortSignal }): Promise<BrokerLink> {
    const { timeoutMs, signal } = limits
    signal?.throwIfAborted()
    if (this.#isClosed) throw closedError()
    this.open()
    const timedOut = (): FenbuError => this.unreachable(timeoutMs)
    if (!this.#isOpen)
      await boundedWait<void>(this.#world.timers, { timeoutMs, signal, timedOut }, (opened, failed) => {
        const waiter = { opened, failed }
        this.#waiters.add(waiter)
        return () => this.#waiters.delete(waiter)
      })
    return this.#link!
  }

  /** Closes the link gracefully and stops reconnecting. Idempotent. */
  async close(silentMs = 0): Promise<void> {
    this.#isClosed = true
    this.#attempt?.abort(closedError())
    this.#backoff?.cancel()
    for (const { failed } of [...this.#waiters]) failed(closedError())
    await this.#link?.close(silentMs)
  }

  /** The error for a caller that has waited `timeoutMs` for the connection. */
  unreachable(timeoutMs: number): FenbuError {
    const { url } = this.#setup
    const why = this.#problem ? `: ${this.#problem.message}` : ''
    return mqClientError('MQ_UNREACHABLE', `could not connect to ${url.shown} within ${timeoutMs} ms${why}`, {
      cause: this.#problem,
    })
  }

  #dial(): void {
    this.#backoff = undefined
    const attempt = new AbortController()
    this.#attempt = attempt
    const { tls, maxUnsentBytes } = this.#setup
    const { connectTimeoutMs, tls: urlTls } = this.#setup.url.parameters
    const options = {
      // The credentials follow the broker's answer, so only the selected broker gets them.
      greeting: PROTOCOL_HEADER,
      ...(tls && { tls }),
      ...(urlTls && { verification: urlTls.verification }),
      ...(connectTimeoutMs !== undefined && { connectTimeoutMs }),
      // A blocked broker stops reading, so there is no write timeout; heartbeats detect a dead one. Reading continues.
      connection: {
        maxUnsentBytes,
        pauseReadingBytes: maxUnsentBytes,
        unsentTimeoutMs: 0,
        ...(connectTimeoutMs !== undefined && { handshakeTimeoutMs: connectTimeoutMs }),
      },
    }

    this.#servers
      .select({
        signal: attempt.signal,
        attempt: async (host, attemptOptions) => {
          if (this.#brokerClose?.host === host) this.#brokerClose = undefined
          const connection = await dial(host, protocol, { ...options, ...attemptOptions }, this.#world)
          return { host, connection }
        },
        close: ({ connection }) => connection.destroy(),
        failed: (error) => this.#failed(error as FenbuError),
      })
      .then(
        ({ host, connection }) => {
          this.#attempt = undefined
          if (this.#isClosed) connection.destroy()
          else this.#startLink(host, connection)
        },
        () => {
          this.#attempt = undefined
          this.#retry()
        },
      )
  }

  #startLink(host: Address, connection: Connection): void {
    const { handshake, url, history } = this.#setup
    const link: BrokerLink = new BrokerLink(
      connection,
      { handshake, virtualHost: url.virtualHost, world: this.#world, history },
      {
        opened: () => this.#opened(link),
        blocked: (reason) => this.#blocked(reason),
        closed: (reason) => this.#lost(host, reason),
      },
    )
    this.#link = link
    link.start()
  }

  #opened(link: BrokerLink): void {
    this.#isOpen = true
    this.#log.connected()
    this.#product = link.product
    this.#openedMs = this.#world.clock.monotonicMs()
    this.#problem = undefined
    this.#brokerClose = undefined
    for (const listener of [...this.#listeners]) listener.opened(link)
    for (const { opened } of [...this.#waiters]) opened()
  }

  #blocked(reason: string | undefined): void {
    if (reason === undefined) for (const listener of this.#listeners) listener.unblocked?.()
    else for (const listener of this.#listeners) listener.blocked?.()
  }

  #lost(host: Address, reason: FenbuError): void {
    if (reason.code !== 'MQ_CONNECTION_LOST') this.#brokerClose = { host, reason }
    if (isChannelLimit(reason)) this.#setup.history.hasMetChannelLimit = true

    const wasOpen = this.#isOpen
    this.#link = undefined
    this.#isOpen = false
    const lastedMs = this.#world.clock.monotonicMs() - this.#openedMs
    if (wasOpen && lastedMs > RECONNECT_DELAY_MS_MAX) this.#failures = 0
    this.#failed(reason)
    this.#retry()
  }

  #failed(error: FenbuError): void {
    if (this.#isClosed) return
    this.#failures++
    // Without a quorum most hosts are down, and only the reply of the remaining one names the cause.
    this.#problem = this.#brokerClose?.reason ?? error
    if (this.#log.isUp) this.#log.lost(error)
    else this.#log.failed(error)
    if (isRefusal(error)) {
      for (const listener of [...this.#listeners]) listener.refused(error)
      for (const { failed } of [...this.#waiters]) failed(error)
    }
  }

  #retry(): void {
    if (this.#isClosed) return
    const { url } = this.#setup
    const { timers, random } = this.#world
    const delayMs = reconnectDelayMs(this.#failures - 1, url.hosts.length, RECONNECT_DELAY_MS_MAX, random)
    this.#backoff = timers.after(delayMs, () => this.#dial())
  }
}

export function closedError(): FenbuError {
  return mqClientError('MQ_CLOSED', 'the message client was closed')
}
