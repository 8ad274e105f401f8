import { Health } from '../../../governance/internal.ts'
import { type FenbuError, isFenbuError } from '../../../platform/base/index.ts'
import { warnOfDrainTimeout } from '../../../platform/telemetry/index.ts'
import type { Instance } from '../../../registry/index.ts'
import { helloWithout, type LostCalls, rpcError } from '../../core/index.ts'
import { type MemoryUsage, totalUsage } from '../../transport/memory-usage.ts'
import { type ChannelCall, type ChannelConnection, type DefinedMethod, methodOf } from './channel-call.ts'
import type { ChannelWorld } from './channel-world.ts'
import { ClientConnection, type ConnectionOwner } from './client-connection.ts'
import { Dialler, type DiallerOwner } from './dialler.ts'
import type { Reached, ReachedNatively, Route } from './route.ts'
import { StarvationWarning } from './starvation-warning.ts'

export type ChannelState = 'idle' | 'connecting' | 'connected' | 'waiting'

/**
 * A client's link to one address. It owns at most one connection that accepts calls, older connections that are
 * finishing theirs, and the queue of calls that wait for a connection. It connects on the first call, and reconnects
 * while the address is listed.
 */
export class Channel implements ConnectionOwner, DiallerOwner {
  readonly health: Health = new Health()
  readonly name: string
  readonly #world: ChannelWorld
  readonly #route: Route
  readonly #dialler: Dialler
  readonly #starvation: StarvationWarning
  /** All open connections, including those that accept no new calls. */
  readonly #connections = new Set<ChannelConnection>()
  /** Queued calls, in arrival order. */
  readonly #waiting = new Map<ChannelCall, DefinedMethod>()
  /** The connection that accepts new calls. */
  #current: ChannelConnection | undefined
  /** True if the newest connection is in-process. */
  #reachedInProcess = false
  /** True if a call was queued for another reason than the limit on calls in flight, and may yet come to wait for it. */
  #hasOtherWaiters = false
  #listings = 0
  #used = false
  #closed: FenbuError | undefined
  #onEmpty: (() => void) | undefined

  constructor(route: Route, world: ChannelWorld) {
    this.name = route.address
    this.#world = world
    this.#route = route
    this.#dialler = new Dialler(route, world, this)
    this.#starvation = new StarvationWarning(this.name)
  }

  get state(): ChannelState {
    return this.#current === undefined ? this.#dialler.state : 'connected'
  }

  /** True if the current connection, or else the next one, is in-process and has no socket. */
  get inProcess(): boolean {
    return this.#current === undefined ? this.#route.inProcess : this.#reachedInProcess
  }

  /** Identifies the connection that accepts new calls. Another connection may reach another server. */
  get connection(): object | undefined {
    return this.#current
  }

  /** Number of calls written and not yet settled. */
  get inFlight(): number {
    let calls = 0
    for (const connection of this.#connections) calls += connection.inFlight
    return calls
  }

  /** Number of calls that wait for a connection or for capacity on it. */
  get waiting(): number {
    return this.#waiting.size
  }

  get load(): MemoryUsage {
    return totalUsage([...this.#connections].map((connection) => connection.load))
  }

  /** True if no instance is listed at this address and no call is queued or in flight. */
  get idle(): boolean {
    return this.#listings === 0 && this.#waiting.size === 0 && this.inFlight === 0
  }

  /** Records an instance that is listed at this address. */
  leadsTo(instance: Instance): void {
    this.#route.leadsTo(instance)
  }

  /** Counts an instance at this address that joined (1) or left (-1) a list. */
  listed(by: 1 | -1): void {
    this.#listings += by
  }

  /**
   * Writes the call, or queues it until there is a connection. A call skips the reconnect backoff, unless the last
   * connect failed a moment ago: then it fails at once, so that it can try another instance. Throws `RPC_QUEUE_FULL` or
   * `RPC_PAYLOAD_TOO_LARGE`.
   */
  send(call: ChannelCall, method: DefinedMethod, nowMs: number): void {
    this.#used = true
    const current = this.#current
    if (current?.acceptsCalls && this.#waiting.size === 0 && this.#write(current, call, method, nowMs)) return

    const { maxQueued } = this.#world.options
    if (this.#waiting.size >= maxQueued) {
      this.#checkStarvation(nowMs)
      const limit = current?.reachedLimit
      const reason = limit === undefined ? '' : `, whose connection has reached ${limit}`
      throw rpcError(
        'RPC_QUEUE_FULL',
        `${this.#waiting.size} calls wait for ${this.name}${reason}; maxQueued is ${maxQueued}`,
      )
    }

    const refusal = this.#closed ?? (this.#current === undefined ? this.#dialler.skipBackoff() : undefined)
    if (refusal) {
      call.unsent(refusal, this.#closed === undefined)
      return
    }
    this.#waiting.set(call, method)
    const limit = current?.reachedLimit
    if (limit !== undefined) call.waitsForSlot(limit, nowMs)
    else this.#hasOtherWaiters = true
    this.#connect()
  }

  /** Removes a call from the queue. */
  unqueue(call: ChannelCall): void {
    if (this.#waiting.delete(call)) this.#checkStarvation(this.#now())
  }

  /**
   * Pings idle connections, including retiring ones, and closes those that do not respond. Called about once a second.
   */
  keepAlive(nowMs: number): void {
    this.#switchToInProcess()
    if (this.#waiting.size > 0) this.#checkStarvation(nowMs)

    const { keepaliveMs, keepaliveTimeoutMs } = this.#world.options
    for (const connection of this.#connections) {
      const suspected = connection === this.#current && this.health.suspected
      if (!suspected && nowMs - connection.lastReceivedMs < keepaliveMs) continue
      if (connection.probe(nowMs, keepaliveTimeoutMs))
        connection.destroy(
          rpcError('RPC_INSTANCE_SILENT', `${this.name} was unresponsive for ${keepaliveTimeoutMs} ms`),
        )
    }
  }

  /** Sends a PING now. */
  probe(): void {
    this.#current?.probe(this.#now(), this.#world.options.keepaliveTimeoutMs)
  }

  /** Fails the queued calls. Calls in flight get `timeoutMs` to finish. */
  async close(reason: FenbuError, timeoutMs: number): Promise<void> {
    this.#closed = reason
    this.#current = undefined
    this.#dialler.close(reason)
    for (const call of this.#takeWaiting()) call.answeredError(reason, undefined)
    for (const connection of this.#connections) connection.retire()
    if (this.#connections.size === 0) return
    const cut = this.#world.timers.after(timeoutMs, () => {
      const methods = new Set(
        [...this.#connections].flatMap((connection) => connection.calls().map(methodOf)),
      )
      if (methods.size > 0)
        warnOfDrainTimeout(
          `an outgoing call of ${[...methods].join(', ')}`,
          timeoutMs,
          'the call fails: raise the timeoutMs of close() to let it finish',
        )
      this.#destroyAll(reason)
    })
    await new Promise<void>((resolve) => {
      this.#onEmpty = resolve
    })
    cut.cancel()
  }

  onConnection(reached: Reached): void {
    const opened = 'foreign' in reached ? reached.foreign(this) : this.#nativeConnection(reached)
    this.#connections.add(opened)
    opened.open()
  }

  #nativeConnection({ connection, inProcess }: ReachedNatively): ChannelConnection {
    this.#reachedInProcess = inProcess
    const { codec, options, messages } = this.#world
    const { credentials } = options
    // Compression gains nothing within one process.
    const compression = inProcess ? undefined : options.compression
    const hello = inProcess ? helloWithout(this.#world.hello, 'compression') : this.#world.hello
    return new ClientConnection(connection, this, hello, codec, credentials, {
      compression,
      messages,
      // Rare, because a write to a server that has closed its socket resets it and discards the responses in transit.
      heartbeatMs: options.keepaliveMs / 2,
      unrefTimers: this.#world.unrefTimers,
    })
  }

  onUnreachable(error: FenbuError): void {
    this.#failed()
    this.health.connectFailed()
    for (const call of this.#takeWaiting()) call.unsent(error, true)
  }

  onBackoffElapsed(): void {
    if (this.#listings > 0 || this.#waiting.size > 0) this.#connect()
  }

  onReady(connection: ChannelConnection): void {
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

  onCapacity(connection: ChannelConnection): void {
    if (this.#waiting.size === 0) return
    for (const [call, method] of this.#waiting) {
      if (connection !== this.#current || !connection.acceptsCalls) break
      this.#waiting.delete(call)
      this.#writeWaiting(connection, call, method)
    }
    if (this.#hasOtherWaiters) this.#reportLimit()
  }

  onGoAway(connection: ChannelConnection, refused: readonly ChannelCall[]): void {
    if (connection === this.#current) this.#current = undefined
    this.#failed()
    const error = rpcError('RPC_DRAINING', `${this.name} is about to stop`)
    for (const call of refused) call.refused(error)
    if (this.#waiting.size > 0) this.#connect()
  }

  onRetired(connection: ChannelConnection, returned: readonly ChannelCall[]): void {
    if (connection === this.#current) this.#current = undefined
    const error = rpcError('RPC_DRAINING', `${this.name} keeps retiring its connections`)
    const nowMs = this.#now()
    for (const call of returned) call.resend(nowMs, error)
    if (this.#waiting.size > 0) this.#connect()
  }

  onClosed(connection: ChannelConnection, reason: FenbuError, lost: LostCalls<ChannelCall>): void {
    this.#connections.delete(connection)
    if (!connection.established) this.#dialler.failed(reason)
    else if (connection === this.#current) {
      this.#current = undefined
      this.#failed()
      // Reconnect for queued calls even if the address is no longer listed.
      if ((this.#listings > 0 && this.#used) || this.#waiting.size > 0) this.#dialler.backOff()
    }
    this.#failLostCalls(reason, lost)
    if (this.#connections.size === 0) this.#onEmpty?.()
  }

  /** Tells the queued calls that they now wait for the limit on calls in flight, if the connection has reached it. */
  #reportLimit(): void {
    const limit = this.#current?.reachedLimit
    if (limit === undefined) return

    this.#hasOtherWaiters = false
    const nowMs = this.#now()
    for (const call of this.#waiting.keys()) call.waitsForSlot(limit, nowMs)
  }

  #checkStarvation(nowMs: number): void {
    if (this.#current?.reachedLimit !== undefined) this.#starvation.check(this.#current, nowMs)
  }

  #failed(): void {
    this.health.failed(this.#now())
    this.#route.reportFailure()
  }

  #failLostCalls(cause: FenbuError, lost: LostCalls<ChannelCall>): void {
    const what = `the connection to ${this.name} is lost: ${cause.message}`
    const unsent = rpcError('RPC_UNREACHABLE', what, { cause })
    for (const call of lost.unsent) call.unsent(unsent, true)
    const sent = rpcError('RPC_CONNECTION_LOST', what, { cause })
    for (const call of lost.sent) call.lost(sent)
  }

  #write(connection: ChannelConnection, call: ChannelCall, method: DefinedMethod, nowMs: number): boolean {
    const callId = connection.send(call, method, call.remainingMs(nowMs))
    if (callId !== 0) {
      call.sent(connection, callId, nowMs)
      return true
    }
    // The connection has run out of method ids or call ids, so replace it.
    this.#current = undefined
    connection.retire()
    return false
  }

  #writeWaiting(connection: ChannelConnection, call: ChannelCall, method: DefinedMethod): void {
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

  /** Retires the socket once the address turns out to be this process's own server. */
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
