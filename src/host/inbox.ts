import type { ByteStream, Clock } from '../base/index.ts'
import type { ReceiveStatistics } from './connection-statistics.ts'
import { FrameReader } from './frame-reader.ts'
import type { BudgetShare } from './memory-budget.ts'
import type { ConnectionHandler, Protocol } from './protocol.ts'
import { fellSilent, spoke } from './sole-peer.ts'

/** After this many frames of one peer the others of the process get their turn. */
const FRAMES_PER_TURN = 2048
/** Nor does one peer keep the process to itself for longer: a few bytes can ask for much work. */
const TURN_MS_MAX = 3
/** About how long all those that wait for another turn keep the process from everybody else, ms. */
const ROUND_MS = 50
const TURN_MS_MIN = 1
/** The clock is read once per so many frames: reading it costs a share of what a small frame does. */
const FRAMES_PER_LOOK = 4
/**
 * After a chunk of this size Node may hand over the next one at once, 2 MiB in a row, without a look at timers or other sockets:
 * such chunks share one turn.
 */
const BURST_CHUNK_BYTES = 16 * 1024
/** That turn is a short one: as much again may follow before the timers, and then the write of it all to the disk. */
const BURST_MS_MAX = 1

/** Peers whose frames wait for another turn, in all of this thread. */
let waitingPeers = 0

/** The more peers wait, the shorter: a hundred that flood must not make the others wait a hundred long turns. */
function turnMs(): number {
  return Math.min(TURN_MS_MAX, Math.max(TURN_MS_MIN, ROUND_MS / (waitingPeers + 1)))
}

/** What the inbox needs of the way out: whose replies find no room is not read from. */
export interface ReplyRoom {
  readonly choked: boolean
  /** Called after every frame. */
  relieve(): void
}

/**
 * The way in: cuts what arrives into frames and hands them to the handler, so many per turn, and reads no more while
 * the handler or the way out have enough.
 */
export class Inbox {
  readonly #socket: ByteStream
  readonly #clock: Clock
  readonly #reader: FrameReader
  readonly #statistics: ReceiveStatistics
  readonly #share: BudgetShare
  readonly #replies: ReplyRoom
  readonly #failed: (error: unknown) => void
  #handler: ConnectionHandler | undefined
  #open = true
  #delivering = false
  #framesThisTurn = 0
  /** Monotonic ms. */
  #turnEndsMs = 0
  /** What large chunks have taken since others last had their turn for sure. */
  #burstMs = 0
  #paused = false
  /** The handler asked for no more frames. */
  #held = false
  #nextTurn: NodeJS.Immediate | undefined
  /** Told when the frames that came before the peer's end had their turns. */
  #onLastFrame: (() => void) | undefined

  /** `failed` is told what a frame, or its handler, threw. */
  constructor(
    socket: ByteStream,
    clock: Clock,
    protocol: Protocol,
    maxFrameBytes: number,
    statistics: ReceiveStatistics,
    share: BudgetShare,
    replies: ReplyRoom,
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

  /** Whether the handler takes no more frames after the present one. */
  hold(held: boolean): void {
    this.#held = held
    this.settle()
  }

  /** Reads on, or stops reading while the peer does not read or while its frames wait for their turn. */
  settle(): void {
    if (!this.#open || this.#delivering) return
    const waiting = this.#reader.stopped || this.#burstMs >= BURST_MS_MAX
    const paused = waiting || this.#stalled
    if (paused !== this.#paused) {
      this.#paused = paused
      if (paused) this.#socket.pause()
      else this.#socket.resume()
    }
    if (waiting && !this.#stalled && this.#nextTurn === undefined) {
      this.#nextTurn = setImmediate(this.#takeTurn)
      waitingPeers++
    }
  }

  /**
   * The peer sent its last byte: calls `done` once the frames before it are delivered. The socket may say so while
   * they wait for their turn, also to one that does not read.
   */
  peerEnded(done: () => void): void {
    if (this.#open && this.#reader.stopped) this.#onLastFrame = done
    else done()
  }

  /** Nothing is delivered any more. */
  close(): void {
    this.#open = false
    fellSilent(this)
    this.#turnTaken()
    this.#reader.close()
    this.#share.release()
  }

  readonly #receive = (chunk: Uint8Array): void => {
    if (!this.#open) return
    this.#statistics.bytesReceived += chunk.length
    const nowMs = this.#clock.monotonicMs()
    this.#statistics.lastReceivedMs = nowMs
    this.#deliver(chunk, nowMs)
  }

  /** One turn of this peer: frames of the chunk, or of what an earlier turn left. */
  #deliver(chunk: Uint8Array | undefined, nowMs: number): void {
    this.#delivering = true
    this.#framesThisTurn = 0
    this.#turnEndsMs = nowMs + turnMs()
    try {
      if (chunk === undefined) this.#reader.resume(this.#take)
      else this.#reader.add(chunk, this.#take)
      if (this.#framesThisTurn > 0 && this.#open) this.#handler?.batchEnd?.()
    } catch (error) {
      this.#failed(error)
    } finally {
      this.#delivering = false
    }
    if (chunk === undefined) this.#burstMs = 0
    else if (chunk.length >= BURST_CHUNK_BYTES) this.#burstMs += this.#clock.monotonicMs() - nowMs
    spoke(this, this.#framesThisTurn, nowMs)
    if (!this.#open) return
    if (this.#framesThisTurn > 0) this.#share.release()
    this.#share.hold(this.#reader.pendingBytes)
    this.settle()
    if (!this.#reader.stopped) this.#onLastFrame?.()
  }

  readonly #take = (bytes: Uint8Array, start: number, end: number): boolean => {
    this.#statistics.framesReceived++
    this.#framesThisTurn++
    this.#handler!.frame(bytes, start, end)
    this.#replies.relieve()
    return this.#open && !this.#turnOver && !this.#stalled
  }

  get #turnOver(): boolean {
    if (this.#framesThisTurn >= FRAMES_PER_TURN) return true
    return this.#framesThisTurn % FRAMES_PER_LOOK === 0 && this.#clock.monotonicMs() >= this.#turnEndsMs
  }

  /** Frames are not to be delivered: their replies would find no room, or their handler none for them. */
  get #stalled(): boolean {
    return this.#held || this.#replies.choked
  }

  #turnTaken(): void {
    if (this.#nextTurn === undefined) return
    clearImmediate(this.#nextTurn)
    this.#nextTurn = undefined
    waitingPeers--
  }

  readonly #takeTurn = (): void => {
    this.#turnTaken()
    if (this.#open && !this.#stalled) this.#deliver(undefined, this.#clock.monotonicMs())
  }
}
