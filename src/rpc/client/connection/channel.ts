import { type FenbuError, isFenbuError } from '../../../base/index.ts'
import { Health } from '../../../governance/internal.ts'
import type { Instance } from '../../../registry/index.ts'
import { helloWithout, type LostCalls, rpcError } from '../../core/index.ts'
import { type MemoryUsage, totalUsage } from '../../transport/memory-usage.ts'
import type { ChannelCall, DefinedMethod } from './channel-call.ts'
import type { ChannelWorld } from './channel-world.ts'
import { ClientConnection, type ConnectionOwner } from './client-connection.ts'
import { Dialler, type DiallerOwner } from './dialler.ts'
import type { Reached, Route } from './route.ts'

export type ChannelState = 'idle' | 'connecting' | 'connected' | 'waiting'

/**
 * Everything between this client and one address: at most one connection that takes calls, made when the first call
 * needs it and again after a loss while the address is listed; older ones that finish what they have; and the calls
 * that wait for a connection.
 */
export class Channel implements ConnectionOwner, DiallerOwner {
  readonly health: Health = new Health()
  readonly name: string
  readonly #world: ChannelWorld
  readonly #route: Route
  readonly #dialler: Dialler
  /** Every connection that is not closed, whether it takes calls or not. */
  readonly #connections = new Set<ClientConnection>()
  /** In the order of their arrival. */
  readonly #waiting = new Map<ChannelCall, DefinedMethod>()
  /** The connection that takes calls. */
  #current: ClientConnection | undefined
  /** Of the connection that was made last. */
  #reachedInProcess = false
  #listings = 0
  #used = false
  #closed: FenbuError | undefined
  #onEmpty: (() => void) | undefined

  constructor(route: Route, world: ChannelWorld) {
    this.name = route.address
    this.#world = world
    this.#route = route
    this.#dialler = new Dialler(route, world, this)
  }

  get state(): ChannelState {
    return this.#current === undefined ? this.#dialler.state : 'connected'
  }

  /** The server is in this process, and no socket in between, or will not be once there is a connection. */
  get inProcess(): boolean {
    return this.#current === undefined ? this.#route.inProcess : this.#reachedInProcess
  }

  /** Calls that were written and not settled. */
  get inFlight(): number {
    let calls = 0
    for (const connection of this.#connections) calls += connection.inFlight
    return calls
  }

  /** Calls that wait for a connection, or for room on it. */
  get waiting(): number {
    return this.#waiting.size
  }

  get load(): MemoryUsage {
    return totalUsage([...this.#connections].map((connection) => connection.load))
  }

  /** Nobody lists the address, and no call is under way. */
  get idle(): boolean {
    return this.#listings === 0 && this.#waiting.size === 0 && this.inFlight === 0
  }

  /** An instance that was listed at this address. */
  leadsTo(instance: Instance): void {
    this.#route.leadsTo(instance)
  }

  /** An instance at this address came into a list, or left one. */
  listed(by: 1 | -1): void {
    this.#listings += by
  }

  /**
   * Writes the call, or keeps it until there is a connection. An address that could not be reached is tried again
   * for the call at once, but gives it back when that was only a moment ago: there may be other instances.
   * Throws `RPC_QUEUE_FULL`, `RPC_PAYLOAD_TOO_LARGE`.
   */
  send(call: ChannelCall, method: DefinedMethod, nowMs: number): void {
    this.#used = true
    const current = this.#current
    if (current?.acceptsCalls && this.#waiting.size === 0 && this.#write(current, call, method, nowMs)) return
    const { maxQueued } = this.#world.options
    if (this.#waiting.size >= maxQueued)
      throw rpcError(
        'RPC_QUEUE_FULL',
        `${this.#waiting.size} calls wait for ${this.name}; maxQueued is ${maxQueued}`,
      )
    const refusal = this.#closed ?? (this.#current === undefined ? this.#dialler.skipBackoff() : undefined)
    if (refusal) {
      call.unsent(refusal, this.#closed === undefined)
      return
    }
    this.#waiting.set(call, method)
    this.#connect()
  }

  /** Takes a waiting call back. */
  unqueue(call: ChannelCall): void {
    this.#waiting.delete(call)
  }

  /** Looks after connections that are silent, also those that only finish what they have; about once a second. */
  keepAlive(nowMs: number): void {
    this.#switchToInProcess()
    const { keepaliveMs, keepaliveTimeoutMs } = this.#world.options
    for (const connection of this.#connections) {
      const suspected = connection === this.#current && this.health.suspected
      if (!suspected && nowMs - connection.lastReceivedMs < keepaliveMs) continue
      if (connection.probe(nowMs, keepaliveTimeoutMs))
        connection.destroy(
          rpcError('RPC_INSTANCE_SILENT', `${this.name} gave no sign of life for ${keepaliveTimeoutMs} ms`),
        )
    }
  }

  /** Asks the peer for a sign of life now. */
  probe(): void {
    this.#current?.probe(this.#now(), this.#world.options.keepaliveTimeoutMs)
  }

  /** Calls that wait fail; those under way get `timeoutMs` to finish. */
  async close(reason: FenbuError, timeoutMs: number): Promise<void> {
    this.#closed = reason
    this.#current = undefined
    this.#dialler.close(reason)
    for (const call of this.#takeWaiting()) call.answeredError(reason, undefined)
    for (const connection of this.#connections) connection.retire()
    if (this.#connections.size === 0) return
    const cut = this.#world.timers.after(timeoutMs, () => this.#destroyAll(reason))
    await new Promise<void>((resolve) => {
      this.#onEmpty = resolve
    })
    cut.cancel()
  }

  onConnection({ connection, inProcess }: Reached): void {
    this.#reachedInProcess = inProcess
    const { codec, options, messages } = this.#world
    const { credentials } = options
    // Between two ends of one process there is nothing to be saved by it.
    const compression = inProcess ? undefined : options.compression
    const hello = inProcess ? helloWithout(this.#world.hello, 'compression') : this.#world.hello
    const opened = new ClientConnection(connection, this, hello, codec, credentials, {
      compression,
      messages,
    })
    this.#connections.add(opened)
    opened.open()
  }

  onUnreachable(error: FenbuError): void {
    this.health.failed(this.#now())
    for (const call of this.#takeWaiting()) call.unsent(error, true)
  }

  onBackoffElapsed(): void {
    if (this.#listings > 0 || this.#waiting.size > 0) this.#connect()
  }

  onReady(connection: ClientConnection): void {
    this.#dialler.succeeded()
    if (this.#closed !== undefined) {
      connection.retire()
      return
    }
    this.#current = connection
    this.health.alive()
    this.onCapacity(connection)
  }

  onAlive(): void {
    if (this.health.suspected && this.#current !== undefined) this.health.alive()
  }

  onCapacity(connection: ClientConnection): void {
    if (this.#waiting.size === 0) return
    for (const [call, method] of this.#waiting) {
      if (connection !== this.#current || !connection.acceptsCalls) return
      this.#waiting.delete(call)
      this.#writeWaiting(connection, call, method)
    }
  }

  onGoAway(connection: ClientConnection, refused: readonly ChannelCall[]): void {
    if (connection === this.#current) this.#current = undefined
    this.health.failed(this.#now())
    const error = rpcError('RPC_DRAINING', `${this.name} is about to stop`)
    for (const call of refused) call.refused(error)
    if (this.#waiting.size > 0) this.#connect()
  }

  onRetired(connection: ClientConnection, returned: readonly ChannelCall[]): void {
    if (connection === this.#current) this.#current = undefined
    const error = rpcError('RPC_DRAINING', `${this.name} retires one connection after the other`)
    const nowMs = this.#now()
    for (const call of returned) call.resend(nowMs, error)
    if (this.#waiting.size > 0) this.#connect()
  }

  onClosed(connection: ClientConnection, reason: FenbuError, lost: LostCalls<ChannelCall>): void {
    this.#connections.delete(connection)
    if (!connection.established) this.#dialler.failed(reason)
    else if (connection === this.#current) {
      this.#current = undefined
      this.health.failed(this.#now())
      // Those that wait for room go on, also to an address that is no longer listed.
      if ((this.#listings > 0 && this.#used) || this.#waiting.size > 0) this.#dialler.backOff()
    }
    this.#failLostCalls(reason, lost)
    if (this.#connections.size === 0) this.#onEmpty?.()
  }

  #failLostCalls(cause: FenbuError, lost: LostCalls<ChannelCall>): void {
    const what = `the connection to ${this.name} is lost: ${cause.message}`
    const unsent = rpcError('RPC_UNREACHABLE', what, { cause })
    for (const call of lost.unsent) call.unsent(unsent, true)
    const sent = rpcError('RPC_CONNECTION_LOST', what, { cause })
    for (const call of lost.sent) call.lost(sent)
  }

  #write(connection: ClientConnection, call: ChannelCall, method: DefinedMethod, nowMs: number): boolean {
    const callId = connection.send(call, method, call.remainingMs(nowMs))
    if (callId !== 0) {
      call.sent(connection, callId, nowMs)
      return true
    }
    // Its table of methods or its numbers are used up: a fresh connection starts anew.
    this.#current = undefined
    connection.retire()
    return false
  }

  #writeWaiting(connection: ClientConnection, call: ChannelCall, method: DefinedMethod): void {
    try {
      if (this.#write(connection, call, method, this.#now())) return
      this.#waiting.set(call, method)
      this.#connect()
    } catch (error) {
      if (!isFenbuError(error)) throw error
      call.answeredError(error, undefined)
    }
  }

  #now(): number {
    return this.#world.clock.monotonicMs()
  }

  #connect(): void {
    if (this.#current === undefined && this.#closed === undefined) this.#dialler.dial()
  }

  /** The server of this process has come to be what is there: further calls need no socket. */
  #switchToInProcess(): void {
    const current = this.#current
    if (current === undefined || this.#reachedInProcess || !this.#route.inProcess) return
    this.#current = undefined
    current.retire()
    if (this.#waiting.size > 0) this.#connect()
  }

  #destroyAll(reason: FenbuError): void {
    for (const connection of this.#connections) connection.destroy(reason)
  }

  #takeWaiting(): ChannelCall[] {
    const calls = [...this.#waiting.keys()]
    this.#waiting.clear()
    return calls
  }
}
