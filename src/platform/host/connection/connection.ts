import {
  assert,
  type ByteStream,
  describeError,
  type FenbuError,
  isFenbuError,
  shownError,
} from '../../base/index.ts'
import type { ByteWriter } from '../../bytes/index.ts'
import { formatAddress } from '../address.ts'
import { peerCertificate } from '../certificate-reader.ts'
import { type CloseReason, type ConnectionLimit, type HostErrorCode, hostError } from '../errors.ts'
import type { PeerCertificate } from '../peer-certificate.ts'
import type { ConnectionHandler, Protocol } from '../protocol.ts'
import { type ConnectionWorld, nodeDialWorld } from '../world.ts'
import { linger } from './linger.ts'
import { unauthenticatedBudget } from './memory-budget.ts'
import {
  type ConnectionOptions,
  type ResolvedConnectionOptions,
  resolveConnectionOptions,
} from './options.ts'
import { Receiver } from './receiver.ts'
import { Sender } from './sender.ts'
import type { ConnectionStatistics } from './statistics.ts'
import { describeExpiry, TIMEOUT_OPTIONS, type Vitals, Watchdog } from './watchdog.ts'

/**
 * The framed connection on which every protocol of fenbu runs, as server and as client, over TCP, TLS or in process. It
 * splits the byte stream into frames under size and time limits, batches the writes of one event-loop iteration into
 * one system call, applies backpressure to a peer that does not read, and ends with exactly one call of `closed`. See
 * docs/internals/connection.md.
 */
export class Connection {
  readonly statistics: ConnectionStatistics
  readonly remoteHost: string
  /** `host:port` or `[ipv6]:port`, for messages. */
  readonly remoteAddress: string
  /** `host:port` without brackets, as applications get it in `peer` and `address`. */
  readonly plainAddress: string
  readonly #socket: ByteStream
  readonly #world: ConnectionWorld
  readonly #protocol: Protocol
  readonly #options: ResolvedConnectionOptions
  readonly #receiver: Receiver
  readonly #sender: Sender
  readonly #watchdog: Watchdog
  readonly #silentEndAdvice: string | undefined
  #handler: ConnectionHandler | undefined
  /**
   * `ending`: this side has written its last frame and discards input. The handler is notified once the socket has
   * closed.
   */
  #state: 'open' | 'ending' | 'closed' = 'open'
  #closeReason: FenbuError | undefined
  #isAuthenticated = false
  /** Set between `greet` and `start`. */
  #greeting: { takeAnswer(): Uint8Array; failed(reason: FenbuError): void } | undefined

  /** `silentEndAdvice` is added to the error if the peer closes without having sent a byte. */
  constructor(
    socket: ByteStream,
    protocol: Protocol,
    options: ConnectionOptions = {},
    silentEndAdvice?: string,
    world: ConnectionWorld = nodeDialWorld,
  ) {
    this.#socket = socket
    this.#world = world
    this.#silentEndAdvice = silentEndAdvice
    this.#protocol = protocol
    this.#options = resolveConnectionOptions(options)
    this.remoteHost = socket.remoteAddress ?? 'unknown'
    this.remoteAddress = formatAddress({ host: this.remoteHost, port: socket.remotePort ?? 0 })
    this.plainAddress = `${this.remoteHost}:${socket.remotePort ?? 0}`
    this.statistics = {
      bytesReceived: 0,
      bytesSent: 0,
      writes: 0,
      framesReceived: 0,
      lastReceivedMs: world.clock.monotonicMs(),
    }
    const { receiveBudget, sendBudget } = this.#options
    this.#sender = new Sender(
      socket,
      this.#options,
      this.statistics,
      sendBudget.share(() => this.#overBudget('sendBudget', sendBudget.maxBytes)),
      { changed: () => this.#sendingChanged(), overflowed: (bytes) => this.#overflowed(bytes) },
    )
    this.#receiver = new Receiver(
      socket,
      world.clock,
      protocol,
      this.#options.maxFrameBytes,
      this.statistics,
      receiveBudget.share(() => this.#overBudget('receiveBudget', receiveBudget.maxBytes)),
      this.#sender,
      (error) => this.#refuse(error),
    )
    this.#watchdog = new Watchdog(
      world,
      this.#options,
      () => this.#vitals(),
      (code, limitMs) => this.#destroyAs(code, describeExpiry(code, limitMs), TIMEOUT_OPTIONS[code]),
      () => this.#sender.shrink(),
    )
    this.#attach(socket)
  }

  /**
   * Starts delivering frames, beginning with those in `firstBytes`, which were read to identify the protocol. Call it
   * once. If the connection is already closed, `closed` is called in the next tick.
   */
  start(handler: ConnectionHandler, firstBytes?: Uint8Array): void {
    assert(this.#handler === undefined, 'a connection is started once')
    this.#handler = handler
    const answer = this.#greeting?.takeAnswer()
    this.#greeting = undefined
    if (this.#state === 'closed') process.nextTick(() => this.#notifyClosed())
    else this.#receiver.start(handler, firstBytes ?? answer)
    // The answer was not read in a poll phase, so no further replies would join this one.
    if (answer) this.flush()
  }

  /**
   * Sends `bytes` before `start`, and resolves when the peer begins to answer. Call `start` then, which delivers the
   * answer. Rejects with the reason if the connection closes first.
   */
  greet(bytes: Uint8Array): Promise<void> {
    return new Promise((resolve, failed) => {
      if (this.#closeReason) throw this.#closeReason
      const chunks: Uint8Array[] = []
      const received = (chunk: Uint8Array): void => {
        chunks.push(new Uint8Array(chunk))
        resolve()
      }
      const takeAnswer = (): Uint8Array => {
        this.#socket.off('data', received)
        return Buffer.concat(chunks)
      }
      this.#greeting = { takeAnswer, failed }
      this.#socket.on('data', received)
      this.writer.bytes(bytes)
    })
  }

  /** Counts incomplete frames in the small budget of unauthenticated peers, until `authenticated` or `established`. */
  awaitAuthentication(): void {
    const evict = (): void => this.#overBudget('unauthenticated peers', unauthenticatedBudget.maxBytes)
    this.#receiver.setExtraShare(unauthenticatedBudget.share(evict))
  }

  /** For a protocol that authenticates, or needs no authentication, at another point than the end of its handshake. */
  authenticated(): void {
    this.#isAuthenticated = true
    this.#receiver.setExtraShare(undefined)
  }

  /** True after `authenticated` or `established`. */
  get isAuthenticated(): boolean {
    return this.#isAuthenticated
  }

  /** Ends the handshake timeout, and optionally sets a new idle timeout. */
  established(idleTimeoutMs?: number, isAuthenticated = true): void {
    if (isAuthenticated) this.authenticated()
    if (this.#state === 'open') this.#watchdog.established(idleTimeoutMs)
  }

  get closed(): boolean {
    return this.#state === 'closed'
  }

  /** Reason for the close. Undefined while the connection is open. */
  get closeReason(): FenbuError | undefined {
    return this.#closeReason
  }

  /** The peer's verified certificate, if it has one. */
  get peerCertificate(): PeerCertificate | undefined {
    return peerCertificate(this.#socket)
  }

  /** Bytes that the protocol has written and the operating system has not accepted yet. */
  get unsentBytes(): number {
    return this.#sender.unsentBytes
  }

  /** Stream offset of the next byte to be written. Offsets below `statistics.bytesSent` were passed to the socket. */
  get writtenBytes(): number {
    return this.#sender.writtenBytes
  }

  /**
   * True once more than `pauseReadingBytes` are unsent, until half of them are sent. The handler's `writable` is called
   * then.
   */
  get choked(): boolean {
    return this.#sender.choked
  }

  /** Stops delivering frames after the current one, until `resume`. */
  pause(): void {
    this.#receiver.hold(true)
  }

  resume(): void {
    this.#receiver.hold(false)
  }

  /**
   * The write buffer. Append only whole frames, and read this property again for each frame. The buffer is flushed at
   * the end of the tick, or earlier when it holds many frames. Writes after the end of the connection are discarded.
   */
  get writer(): ByteWriter {
    return this.#sender.writer(this.#receiver.delivering)
  }

  /**
   * Like `writer`. If `busy`, more frames are likely to follow from other I/O callbacks, so the buffer is flushed after
   * all callbacks of this event-loop iteration.
   */
  writerFor(busy: boolean): ByteWriter {
    return this.#sender.writer(busy || this.#receiver.delivering)
  }

  /** Like `writer`, but flushed early only at 64 KiB. For a peer that works faster on large batches, such as a log. */
  get bulkWriter(): ByteWriter {
    return this.#sender.bulkWriter(this.#receiver.delivering)
  }

  /** Sends the write buffer now instead of at the end of the tick. */
  flush(): void {
    this.#sender.flush()
  }

  /** Asks the handler to finish its work in flight and then end the connection. */
  drain(): void {
    if (this.#state !== 'open') return
    if (this.#handler?.drain) this.#guard(() => this.#handler?.drain?.())
    else this.end()
  }

  /**
   * Sends what is written, then closes; frames that still arrive are dropped. `closed` is called with
   * `HOST_CONNECTION_CLOSED` once the socket is gone: the peer has a second to close its side.
   */
  end(): void {
    if (this.#state !== 'open') return
    this.#stopReading()
    this.#watchdog.ending()
    this.#sender.end()
    if (this.#sender.unsentBytes === 0) this.#linger()
  }

  /** Closes the connection after an unexpected exception of the handler, and emits a process warning. */
  fail(error: unknown): void {
    this.#reportBug(error)
    const what = `${this.#protocol.name} handler failed: ${shownError(error)}`
    this.destroy(hostError('HOST_INTERNAL', what, { cause: error }))
  }

  /** Closes at once; unsent bytes are lost. `closed` is called with the error before this returns. */
  destroy(error?: FenbuError): void {
    this.#socket.destroy()
    this.#sender.close()
    this.#close(
      error ?? hostError('HOST_CONNECTION_CLOSED', `${this.#protocol.name} connection closed by this side`),
    )
  }

  #attach(socket: ByteStream): void {
    socket.setNoDelay(true)
    // Otherwise Node ends our side with the peer's, before the replies to its last frames have left.
    socket.allowHalfOpen = true
    socket.on('error', (cause: Error) => this.#lost(cause))
    socket.on('end', () => this.#receiver.peerEnded(() => this.#peerEnded()))
    socket.on('close', () => {
      this.#lost(undefined)
      this.#sender.close()
    })
  }

  #sendingChanged(): void {
    if (this.#state === 'ending') {
      if (this.#sender.unsentBytes === 0) this.#linger()
    } else if (this.#state === 'open' && !this.#receiver.delivering) {
      this.#receiver.settle()
      if (!this.#sender.choked) this.#notifyWritable()
    }
  }

  #notifyWritable(): void {
    try {
      this.#handler?.writable?.()
    } catch (error) {
      this.fail(error)
    }
  }

  /** Discards further input. It is still read from the socket; `linger` explains why. */
  #stopReading(): void {
    this.#state = 'ending'
    this.#receiver.close()
    this.#socket.resume()
  }

  /** Handles the peer's FIN. Replies that are already written are sent; later ones are not. */
  #peerEnded(): void {
    const partial = this.#receiver.pendingBytes > 0
    if (this.#state !== 'open') return
    this.#closeGracefully(
      () => {},
      this.#lossOf(partial ? 'closed by the peer inside a frame' : 'closed by the peer'),
    )
  }

  #refuse(error: unknown): void {
    if (!isFenbuError(error)) this.fail(error)
    else if (this.#state === 'open') this.#closeGracefully(() => this.#handler?.refused?.(error), error)
  }

  /** Calls `speak` to write final frames, flushes them if the peer reads, and notifies the handler at once. */
  #closeGracefully(speak: () => void, reason: FenbuError): void {
    this.#stopReading()
    this.#guard(speak)
    this.#sender.end()
    this.#linger()
    this.#close(reason)
  }

  #linger(): void {
    linger(this.#socket, () => this.#sender.takenBytes, this.#world.unrefTimers)
  }

  #lost(cause: Error | undefined): void {
    if (this.#state === 'closed') return
    if (this.#state === 'ending')
      this.#close(hostError('HOST_CONNECTION_CLOSED', `${this.#name()}: ended by this side`, { cause }))
    else this.#close(this.#lossOf(cause?.message ?? 'closed', cause))
  }

  #lossOf(why: string, cause?: Error): FenbuError {
    const silent = this.statistics.bytesReceived === 0 && this.#silentEndAdvice !== undefined
    const advice = silent ? ` before it sent anything (${this.#silentEndAdvice})` : ''
    return hostError('HOST_CONNECTION_LOST', `${this.#name()}: ${why}${advice}`, { cause })
  }

  #overflowed(unsentBytes: number): void {
    const what = `left ${unsentBytes} bytes unread; maxUnsentBytes is ${this.#options.maxUnsentBytes}`
    this.#destroyAs('HOST_SLOW_READER', what, 'maxUnsentBytes')
  }

  #overBudget(name: ConnectionLimit | 'unauthenticated peers', maxBytes: number): void {
    const what = `all peers together hold more than the ${maxBytes} bytes of ${name}, and this one the longest`
    this.#destroyAs('HOST_OVER_BUDGET', what, name === 'unauthenticated peers' ? undefined : name)
  }

  #destroyAs(code: HostErrorCode, what: string, limit?: ConnectionLimit): void {
    const reason: CloseReason = Object.assign(hostError(code, `${this.#name()}: ${what}`), limit && { limit })
    this.destroy(reason)
  }

  #close(reason: FenbuError): void {
    if (this.#state === 'closed') return
    this.#state = 'closed'
    this.#closeReason = reason
    this.#watchdog.stop()
    this.#receiver.close()
    this.#greeting?.failed(reason)
    this.#notifyClosed()
  }

  #notifyClosed(): void {
    const handler = this.#handler
    if (handler && this.#closeReason) this.#guard(() => handler.closed(this.#closeReason!))
  }

  /** Calls the handler where an exception can only be reported. */
  #guard(action: () => void): void {
    try {
      action()
    } catch (error) {
      this.#reportBug(error)
    }
  }

  #reportBug(error: unknown): void {
    process.emitWarning(error instanceof Error ? error : describeError(error))
  }

  #name(): string {
    return `${this.#protocol.name} connection to ${this.remoteAddress}`
  }

  #vitals(): Vitals {
    return {
      bytesReceived: this.statistics.bytesReceived,
      framesReceived: this.statistics.framesReceived,
      awaitingFrame: this.#receiver.pendingBytes > 0,
      readingPaused: this.#receiver.paused,
      takenBytes: this.#sender.takenBytes,
      unsentBytes: this.#sender.unsentBytes,
    }
  }
}
