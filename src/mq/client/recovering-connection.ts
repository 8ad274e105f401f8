import type { FenbuError, Timer } from '../../base/index.ts'
import { dial, HostRotation, type Protocol, type TlsOptions } from '../../host/index.ts'
import { frameBytes } from '../core/index.ts'
import { BrokerLink, isRefusal } from './broker-link.ts'
import type { Introduction } from './client-handshake.ts'
import { mqClientError } from './errors.ts'
import type { MqUrl } from './url.ts'
import type { MqClientWorld } from './world.ts'

/** What lives on a line: it settles anew on each connection. */
export interface Tenant {
  /** A new connection is there, and nothing of the one before: its channels have told that they ended. */
  opened(link: BrokerLink): void
  /** The broker does not let this client in. It is asked again, but whoever waits should hear why. */
  refused(reason: FenbuError): void
  /** The broker takes messages again. */
  unblocked?(): void
}

export interface LineSetup {
  readonly url: MqUrl
  readonly introduction: Introduction
  readonly tls: TlsOptions | undefined
  /** Longest pause between two attempts, ms. */
  readonly reconnectDelayMsMax: number
  /** Bytes that may wait for the socket. */
  readonly maxUnsentBytes: number
}

/** `idle`: nobody has needed it yet. `blocked`: connected, and the broker takes no messages for now. */
export type LineState = 'idle' | 'connecting' | 'connected' | 'blocked' | 'closed'

interface Waiter {
  readonly opened: () => void
  readonly failed: (error: FenbuError) => void
}

const protocol: Protocol = {
  name: 'AMQP',
  servedBy: 'RabbitMQ or an unclustered fenbu server',
  frameLength: frameBytes,
}

/** One connection that is always there again: dials host after host, and lets its tenants in on each new one. */
export class Line {
  readonly #setup: LineSetup
  readonly #world: MqClientWorld
  readonly #hosts: HostRotation
  readonly #tenants = new Set<Tenant>()
  readonly #waiters = new Set<Waiter>()
  #attempt: AbortController | undefined
  #pause: Timer | undefined
  /** The connection that is there or on its way. */
  #link: BrokerLink | undefined
  #isOpen = false
  #blockedBy: string | undefined
  /** In a row: attempts, and connections that soon broke. */
  #failures = 0
  #openedMs = 0
  #problem: FenbuError | undefined
  #product: string | undefined
  #isClosed = false

  constructor(setup: LineSetup, world: MqClientWorld) {
    this.#setup = setup
    this.#world = world
    this.#hosts = new HostRotation(setup.url.hosts, world.random, setup.reconnectDelayMsMax)
  }

  get state(): LineState {
    if (this.#isClosed) return 'closed'
    if (this.#isOpen) return this.#blockedBy === undefined ? 'connected' : 'blocked'
    return this.#attempt || this.#pause || this.#link ? 'connecting' : 'idle'
  }

  /** The connection, while the broker lets the client work on it. */
  get link(): BrokerLink | undefined {
    return this.#isOpen ? this.#link : undefined
  }

  /** What the broker says it is; undefined before the first connection. */
  get product(): string | undefined {
    return this.#product
  }

  /** Why it is not connected, or takes no messages; undefined while all is well. */
  get problem(): string | undefined {
    if (this.#isOpen) return this.#blockedBy && `the broker is blocked: ${this.#blockedBy}`
    return this.#problem?.message
  }

  /** What the last attempt met. */
  get lastFailure(): FenbuError | undefined {
    return this.#problem
  }

  /** Connects nothing by itself. */
  join(tenant: Tenant): void {
    this.#tenants.add(tenant)
    if (this.link) tenant.opened(this.link)
  }

  leave(tenant: Tenant): void {
    this.#tenants.delete(tenant)
  }

  /** Connects if that has not begun yet. */
  open(): void {
    if (this.state === 'idle') this.#dial()
  }

  /** Resolves with the open connection. Rejects with what the broker refuses the client with, `MQ_UNREACHABLE` or `MQ_CLOSED`. */
  async whenOpen(limits: { readonly timeoutMs: number; readonly signal?: AbortSignal }): Promise<BrokerLink> {
    const { timeoutMs, signal } = limits
    signal?.throwIfAborted()
    if (this.#isClosed) throw closedError()
    this.open()
    if (!this.#isOpen)
      await new Promise<void>((resolve, reject) => {
        const end = (settle: () => void): void => {
          this.#waiters.delete(waiter)
          timer.cancel()
          signal?.removeEventListener('abort', onAbort)
          settle()
        }
        const waiter = { opened: () => end(resolve), failed: (error: FenbuError) => end(() => reject(error)) }
        const onAbort = (): void => end(() => reject(signal?.reason))
        const timer = this.#world.timers.after(timeoutMs, () => waiter.failed(this.unreachable(timeoutMs)))
        signal?.addEventListener('abort', onAbort, { once: true })
        this.#waiters.add(waiter)
      })
    return this.#link!
  }

  /** Says farewell to the broker. Closing twice is fine. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#attempt?.abort(closedError())
    this.#pause?.cancel()
    for (const { failed } of [...this.#waiters]) failed(closedError())
    await this.#link?.close()
  }

  /** What somebody is told who has waited for so long. */
  unreachable(timeoutMs: number): FenbuError {
    const { url } = this.#setup
    const why = this.#problem ? `: ${this.#problem.message}` : ''
    return mqClientError('MQ_UNREACHABLE', `${url.shown} let nobody in within ${timeoutMs} ms${why}`, {
      cause: this.#problem,
    })
  }

  #dial(): void {
    this.#pause = undefined
    const attempt = new AbortController()
    this.#attempt = attempt
    const { tls, maxUnsentBytes } = this.#setup
    const { connectTimeoutMs, tls: urlTls } = this.#setup.url.parameters
    const options = {
      signal: attempt.signal,
      ...(tls && { tls }),
      ...(urlTls && { verification: urlTls.verification }),
      ...(connectTimeoutMs !== undefined && { connectTimeoutMs }),
      // A broker that takes nothing for now is not dead: heartbeats tell. What it sends is read meanwhile.
      connection: {
        maxUnsentBytes,
        pauseReadingBytes: maxUnsentBytes,
        unsentTimeoutMs: 0,
        ...(connectTimeoutMs !== undefined && { handshakeTimeoutMs: connectTimeoutMs }),
      },
    }
    dial(this.#hosts.next(), protocol, options, this.#world).then(
      (connection) => {
        this.#attempt = undefined
        if (this.#isClosed) {
          connection.destroy()
          return
        }
        const { introduction, url } = this.#setup
        const link: BrokerLink = new BrokerLink(
          connection,
          { introduction, virtualHost: url.virtualHost, world: this.#world },
          {
            opened: () => this.#opened(link),
            blocked: (reason) => this.#blocked(reason),
            closed: (reason) => this.#lost(reason),
          },
        )
        this.#link = link
        link.start()
      },
      (error: FenbuError) => {
        this.#attempt = undefined
        this.#failed(error)
      },
    )
  }

  #opened(link: BrokerLink): void {
    this.#isOpen = true
    this.#product = link.product
    this.#blockedBy = undefined
    this.#openedMs = this.#world.clock.monotonicMs()
    this.#problem = undefined
    for (const tenant of [...this.#tenants]) tenant.opened(link)
    for (const { opened } of [...this.#waiters]) opened()
  }

  #blocked(reason: string | undefined): void {
    this.#blockedBy = reason
    if (reason === undefined) for (const tenant of this.#tenants) tenant.unblocked?.()
  }

  #lost(reason: FenbuError): void {
    const wasOpen = this.#isOpen
    this.#link = undefined
    this.#isOpen = false
    const lastedMs = this.#world.clock.monotonicMs() - this.#openedMs
    if (wasOpen && lastedMs > this.#setup.reconnectDelayMsMax) this.#failures = 0
    this.#failed(reason)
  }

  #failed(error: FenbuError): void {
    if (this.#isClosed) return
    this.#problem = error
    if (isRefusal(error)) {
      for (const tenant of [...this.#tenants]) tenant.refused(error)
      for (const { failed } of [...this.#waiters]) failed(error)
    }
    this.#pause = this.#world.timers.after(this.#hosts.delayMs(this.#failures++), () => this.#dial())
  }
}

export function closedError(): FenbuError {
  return mqClientError('MQ_CLOSED', 'the client of the message broker was closed')
}
