import { runDetached } from '../../../platform/async-context/index.ts'
import { type FenbuError, isFenbuError, type Timer } from '../../../platform/base/index.ts'
import { decodeMetadata, rpcError } from '../../core/index.ts'
import { type MemoryUsage, NO_USAGE } from '../../transport/memory-usage.ts'
import type { ChannelCall, ChannelConnection, DefinedMethod } from './channel-call.ts'
import type { ChannelWorld } from './channel-world.ts'
import type { ConnectionOwner } from './client-connection.ts'
import type { ForeignProtocol, Link, LinkEvents, LinkPeer } from './foreign-protocol.ts'

/** Calls in flight on one connection. Further calls wait in the channel's queue. */
const IN_FLIGHT_MAX = 1_024
/** HTTP/2 has 2^30 stream ids for a client. */
const CALLS_MAX: number = 2 ** 29

/** A call that was handed to the link. */
interface Pending {
  readonly call: ChannelCall
  readonly cancel: () => void
  /** Runs while the request waits for a socket of its own, and so has not been sent. */
  connectTimer: Timer | undefined
}

/** Adapts a link of a foreign protocol to a channel, which adds queueing, reconnection and health tracking. */
export class ForeignConnection implements ChannelConnection, LinkEvents {
  established = false
  lastReceivedMs: number
  readonly load: MemoryUsage = NO_USAGE
  readonly #connect: () => Link
  readonly #owner: ConnectionOwner
  readonly #world: ChannelWorld
  readonly #calls = new Map<number, Pending>()
  #link: Link | undefined
  #connectTimer: Timer | undefined
  #lastCallId = 0
  #pingedMs: number | undefined
  #retiring = false
  #closed = false

  constructor(protocol: ForeignProtocol, peer: LinkPeer, owner: ConnectionOwner, world: ChannelWorld) {
    this.#connect = () => protocol.connect(peer, this, world.options.maxFrameBytes)
    this.#owner = owner
    this.#world = world
    this.lastReceivedMs = world.clock.monotonicMs()
  }

  get acceptsCalls(): boolean {
    return this.established && !this.#retiring && this.#calls.size < IN_FLIGHT_MAX && !this.#link!.isFull
  }

  get inFlight(): number {
    return this.#calls.size
  }

  get reachedLimit(): string | undefined {
    const { size } = this.#calls
    if (size >= IN_FLIGHT_MAX) return `the client's fixed limit of ${size} calls`
    const isAtPeerLimit = size > 0 && size >= (this.#link?.requestsMax ?? Number.POSITIVE_INFINITY)
    return isAtPeerLimit ? `the provider's limit of ${size} calls (maxInFlight, if it runs fenbu)` : undefined
  }

  /** The foreign protocols have no streams. */
  calls(): readonly ChannelCall[] {
    return [...this.#calls.values()].map(({ call }) => call)
  }

  open(): void {
    runDetached(() => {
      this.#connectTimer = this.#limitConnect((reason) => this.closed(new Error(reason)))
      try {
        this.#link = this.#connect()
      } catch (error) {
        // The host comes from the registry, and may be malformed.
        this.closed(error as Error)
      }
    })
  }

  send(call: ChannelCall, method: DefinedMethod, timeoutMs: number): number {
    const { args } = call
    const { maxFrameBytes } = this.#world.options
    const name = `${method.service}.${method.method}`
    if (call.uploads) throw rpcError('RPC_VALUE_UNENCODABLE', `${name}: this protocol cannot send a stream`)
    if (call.callbacks) throw rpcError('RPC_CALLBACKS_UNSUPPORTED', `${name}: this protocol has no callbacks`)
    if (args.length > maxFrameBytes)
      throw rpcError(
        'RPC_PAYLOAD_TOO_LARGE',
        `the arguments of ${name} have ${args.length} bytes; maxFrameBytes is ${maxFrameBytes}`,
      )
    if (this.#lastCallId === CALLS_MAX) return 0
    const id = ++this.#lastCallId
    const cancel = this.#link!.send(
      { method, args, metadata: decodeMetadata(call.metadata), timeoutMs },
      {
        connecting: () => this.#connecting(id, name),
        connected: () => this.#connected(id),
        // Foreign providers do not report the time of their handler.
        answered: (value) => this.#end(id, () => call.answered(value, 0)),
        failed: (error) => this.#end(id, () => call.answeredError(error, 0)),
        refused: (error) => this.#end(id, () => call.refused(error)),
        lost: (error) => this.#end(id, () => call.lost(error)),
      },
    )
    this.#calls.set(id, { call, cancel, connectTimer: undefined })
    return id
  }

  cancel(callId: number): void {
    const entry = this.#calls.get(callId)
    this.#end(callId, () => entry!.cancel())
  }

  uploadEnded(): void {}

  probe(nowMs: number, timeoutMs: number): boolean {
    if (this.#pingedMs !== undefined && this.lastReceivedMs < this.#pingedMs)
      return nowMs - this.#pingedMs >= timeoutMs
    if (!this.established) return false
    this.#pingedMs = nowMs
    this.#link!.ping()
    return false
  }

  retire(): void {
    this.#retiring = true
    if (this.#calls.size === 0) this.destroy(rpcError('RPC_CLOSED', 'the connection was retired'))
  }

  destroy(reason: FenbuError): void {
    if (this.#closed) return
    this.#closed = true
    this.#retiring = true
    this.#connectTimer?.cancel()

    const unsent: ChannelCall[] = []
    const sent: ChannelCall[] = []
    for (const { call, connectTimer } of this.#calls.values()) {
      connectTimer?.cancel()
      if (connectTimer === undefined) sent.push(call)
      else unsent.push(call)
    }
    this.#calls.clear()
    this.#link?.close()
    // Asynchronously, as with a socket: the channel may be in the middle of closing its connections.
    queueMicrotask(() => this.#owner.onClosed(this, reason, { unsent, sent }))
  }

  ready(): void {
    if (this.#closed) return
    this.#connectTimer?.cancel()
    this.established = true
    this.received()
    this.#owner.onReady(this)
  }

  received(): void {
    this.lastReceivedMs = this.#world.clock.monotonicMs()
    if (!this.#retiring) this.#owner.onAlive()
  }

  drained(): void {
    this.#owner.onCapacity(this)
  }

  goAway(): void {
    if (this.#retiring) return
    if (this.established) this.#owner.onGoAway(this, [])
    this.retire()
  }

  closed(cause: Error): void {
    this.destroy(isFenbuError(cause) ? cause : rpcError('RPC_CONNECTION_LOST', cause.message, { cause }))
  }

  #connecting(id: number, name: string): void {
    const pending = this.#calls.get(id)
    if (pending === undefined) return
    pending.call.awaitsSocket(true)
    pending.connectTimer = this.#limitConnect((reason) => {
      pending.cancel()
      this.goAway()
      this.#end(id, () => pending.call.unsent(rpcError('RPC_UNREACHABLE', `${name}: ${reason}`), true))
    })
  }

  #connected(id: number): void {
    const pending = this.#calls.get(id)
    if (pending === undefined) return
    pending.call.awaitsSocket(false)
    pending.connectTimer?.cancel()
    pending.connectTimer = undefined
  }

  #limitConnect(timedOut: (reason: string) => void): Timer {
    const { connectTimeoutMs } = this.#world.options
    return this.#world.unrefTimers.after(connectTimeoutMs, () =>
      timedOut(`no answer within ${connectTimeoutMs} ms (connectTimeoutMs)`),
    )
  }

  #end(id: number, report: () => void): void {
    this.#calls.get(id)?.connectTimer?.cancel()
    if (!this.#calls.delete(id)) return
    report()
    if (this.#retiring) this.retire()
    else this.#owner.onCapacity(this)
  }
}
