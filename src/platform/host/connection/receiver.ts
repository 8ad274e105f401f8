import type { ByteStream, Clock } from '../../base/index.ts'
import type { ConnectionHandler, Protocol } from '../protocol.ts'
import { FrameReader } from './frame-reader.ts'
import type { BudgetShare } from './memory-budget.ts'
import { forgetPeer, recordInput } from './sole-peer.ts'
import type { ReceiveStatistics } from './statistics.ts'

/** Most frames that one connection delivers before it yields to the event loop. */
const FRAMES_PER_SLICE = 2048
/** Longest time slice of one connection, in ms. A few bytes can request much work. */
const SLICE_MS_MAX = 3
/** Target duration of one round over all connections with pending frames, in ms. */
const ROUND_MS = 50
const SLICE_MS_MIN = 1
/** The clock is read only once for this many frames, because it is costly compared to a small frame. */
const FRAMES_PER_CLOCK_READ = 4
/**
 * Chunks of this size share one time slice. After one, Node may deliver up to 2 MiB more without serving timers or
 * other sockets.
 */
const BURST_CHUNK_BYTES = 16 * 1024
/**
 * Length of that shared slice, in ms. It is short because another can follow before the timers run, and then the disk
 * write.
 */
const BURST_MS_MAX = 1

/** Number of connections in this thread that wait for another time slice. */
let waitingPeers = 0

/**
 * Length of a time slice. It shrinks with the number of waiting connections, so that many busy peers do not delay a
 * quiet one for long.
 */
function sliceMs(): number {
  return Math.min(SLICE_MS_MAX, Math.max(SLICE_MS_MIN, ROUND_MS / (waitingPeers + 1)))
}

/** The backpressure signal of the sending side. A connection whose replies pile up is not read. */
export interface Backpressure {
  readonly choked: boolean
  /** Called after every frame. */
  relieve(): void
}

/**
 * The receiving side of a connection. It splits input into frames and delivers them in fair time slices. It stops
 * reading while the handler has paused it or the sending side is choked.
 */
export class Receiver {
  readonly #socket: ByteStream
  readonly #clock: Clock
  readonly #reader: FrameReader
  readonly #statistics: ReceiveStatistics
  readonly #share: BudgetShare
  readonly #replies: Backpressure
  readonly #failed: (error: unknown) => void
  #extraShare: BudgetShare | undefined
  #handler: ConnectionHandler | undefined
  #open = true
  #delivering = false
  #framesThisSlice = 0
  /** Monotonic ms. */
  #sliceEndsMs = 0
  /** Time spent on large chunks since this connection last yielded, in ms. */
  #burstMs = 0
  #paused = false
  /** The handler asked for no more frames. */
  #held = false
  #nextSlice: NodeJS.Immediate | undefined
  /** Callback for when all frames before the peer's FIN have been delivered. */
  #onLastFrame: (() => void) | undefined

  /** `failed` receives the exceptions of the framing and of the handler. */
  constructor(
    socket: ByteStream,
    clock: Clock,
    protocol: Protocol,
    maxFrameBytes: number,
    statistics: ReceiveStatistics,
    share: BudgetShare,
    replies: Backpressure,
    failed: (error: unknown) => void,
  ) {
    this.#socket = socket
    this.#clock = clock
    this.#reader = new FrameReader(protocol, maxFrameBytes)
    this.#statistics = statistics
    this.#share = share
    this.#replies = replies
    this.#failed = failed
  }

  /** Bytes of frames that are not delivered yet. */
  get pendingBytes(): number {
    return this.#reader.pendingBytes
  }

  /** The handler is being called. */
  get delivering(): boolean {
    return this.#delivering
  }

  /** The socket is not read from. */
  get paused(): boolean {
    return this.#paused
  }

  start(handler: ConnectionHandler, firstBytes?: Uint8Array): void {
    this.#handler = handler
    this.#socket.on('data', this.#receive)
    if (firstBytes !== undefined && firstBytes.length > 0) this.#receive(firstBytes)
  }

  /** Counts the pending bytes in a second budget as well, or no longer. */
  setExtraShare(share: BudgetShare | undefined): void {
    this.#extraShare?.release()
    this.#extraShare = share
  }

  /** Pauses or resumes delivery on behalf of the handler. */
  hold(held: boolean): void {
    this.#held = held
    this.settle()
  }

  /** Pauses or resumes the socket, and schedules the next time slice if frames are pending. */
  settle(): void {
    if (!this.#open || this.#delivering) return

    // The socket is not read while frames of earlier input are left, or after a burst has used up its time.
    const needsSlice = this.#reader.stopped || this.#burstMs >= BURST_MS_MAX
    const paused = needsSlice || this.#stalled
    if (paused !== this.#paused) {
      this.#paused = paused
      if (paused) this.#socket.pause()
      else this.#socket.resume()
    }

    if (needsSlice && !this.#stalled && this.#nextSlice === undefined) {
      this.#nextSlice = setImmediate(this.#runSlice)
      waitingPeers++
    }
  }

  /**
   * Calls `done` once the frames before the peer's FIN are delivered. The socket may report its end while they are
   * still pending.
   */
  peerEnded(done: () => void): void {
    if (this.#open && this.#reader.stopped) this.#onLastFrame = done
    else done()
  }

  /** Stops delivery for good. */
  close(): void {
    this.#open = false
    forgetPeer(this)
    this.#unschedule()
    this.#reader.close()
    this.#share.release()
    this.#extraShare?.release()
  }

  readonly #receive = (chunk: Uint8Array): void => {
    if (!this.#open) return
    this.#statistics.bytesReceived += chunk.length
    const nowMs = this.#clock.monotonicMs()
    this.#statistics.lastReceivedMs = nowMs
    this.#deliver(chunk, nowMs)
  }

  /** Runs one time slice, on a new chunk or on the frames that the previous slice left. */
  #deliver(chunk: Uint8Array | undefined, nowMs: number): void {
    this.#delivering = true
    this.#framesThisSlice = 0
    this.#sliceEndsMs = nowMs + sliceMs()
    try {
      if (chunk === undefined) this.#reader.resume(this.#take)
      else this.#reader.add(chunk, this.#take)
      if (this.#framesThisSlice > 0 && this.#open) this.#handler?.batchEnd?.()
    } catch (error) {
      this.#failed(error)
    } finally {
      this.#delivering = false
    }

    // A slice without a chunk was scheduled, so the connection has yielded to others, and a new burst may begin.
    if (chunk === undefined) this.#burstMs = 0
    else if (chunk.length >= BURST_CHUNK_BYTES) this.#burstMs += this.#clock.monotonicMs() - nowMs
    recordInput(this, this.#framesThisSlice, nowMs)
    if (!this.#open) return

    // The memory budgets are charged with the bytes that are still undelivered.
    if (this.#framesThisSlice > 0) this.#share.release()
    this.#extraShare?.hold(this.#reader.pendingBytes)
    this.#share.hold(this.#reader.pendingBytes)

    this.settle()
    if (!this.#reader.stopped) this.#onLastFrame?.()
  }

  /** Delivers one frame to the handler. Returns true if the next one may follow in this time slice. */
  readonly #take = (bytes: Uint8Array, start: number, end: number): boolean => {
    this.#statistics.framesReceived++
    this.#framesThisSlice++
    this.#handler!.frame(bytes, start, end)
    this.#replies.relieve()
    return this.#open && !this.#sliceExhausted && !this.#stalled
  }

  get #sliceExhausted(): boolean {
    if (this.#framesThisSlice >= FRAMES_PER_SLICE) return true
    return (
      this.#framesThisSlice % FRAMES_PER_CLOCK_READ === 0 && this.#clock.monotonicMs() >= this.#sliceEndsMs
    )
  }

  /** True if delivery must wait, because the handler has paused it or the replies pile up. */
  get #stalled(): boolean {
    return this.#held || this.#replies.choked
  }

  #unschedule(): void {
    if (this.#nextSlice === undefined) return
    clearImmediate(this.#nextSlice)
    this.#nextSlice = undefined
    waitingPeers--
  }

  readonly #runSlice = (): void => {
    this.#unschedule()
    if (this.#open && !this.#stalled) this.#deliver(undefined, this.#clock.monotonicMs())
  }
}
