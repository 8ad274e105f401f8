import { EventEmitter } from 'node:events'
import { runDetached } from '../../async-context/index.ts'
import { assert, type ByteStream } from '../../base/index.ts'

/** Host name of an in-process peer. A serial number takes the role of the port. */
export const IN_PROCESS = 'in-process'
let pairs = 0

/**
 * Limits of delivery without yielding to the event loop: the number of pieces of all pairs, the time, and the size of a
 * piece. A call and its answer are two pieces.
 */
const PIECES_PER_SLICE = 64
const SLICE_MS_MAX = 5
const PIECE_BYTES_MAX = 32 * 1024

/**
 * Creates the two ends of an in-process byte stream, which needs no system call. Delivery is always asynchronous, and
 * waits while the reader is paused.
 */
export function socketPair(): readonly [ByteStream, ByteStream] {
  const number = ++pairs
  const one = new PairedSocket(number)
  const other = new PairedSocket(number)
  one.peer = other
  other.peer = one
  return [one, other]
}

/** The time slice that all pairs of the process share. */
const timeSlice = {
  pieces: 0,
  /** Wall-clock time. A clock jump only changes the length of one slice. */
  endsMs: 0,
  goesOn(): boolean {
    if (this.pieces === 0) this.endsMs = Date.now() + SLICE_MS_MAX
    return ++this.pieces <= PIECES_PER_SLICE && Date.now() < this.endsMs
  },
  afterOthers(deliver: () => void): void {
    setImmediate(() => {
      this.pieces = 0
      deliver()
    })
  },
}

/** Writes up to this size are copied, as a kernel does, so that the writer can reuse its buffer. */
const COPIED_BYTES_MAX = 16 * 1024
const NOTHING = new Uint8Array(0)

class PairedSocket extends EventEmitter implements ByteStream {
  readonly remoteAddress = IN_PROCESS
  readonly remotePort: number
  readonly gathers = false
  allowHalfOpen = true
  /** Set once, when the pair is made. */
  peer!: PairedSocket
  /** Copied bytes in transit to the peer. They precede `#piece`. */
  #copies = NOTHING
  #copied = 0
  /** True while the peer reads `#copies`. */
  #lent = false
  /** Uncopied bytes in transit to the peer. */
  #piece: Uint8Array | undefined
  #taken: () => void = () => {}
  #flowing = false
  #ended = false
  /** True once the peer has received the `end` event. */
  #endDelivered = false
  #closed = false
  #scheduled = false
  /** As with a socket, the writer's async context does not reach the reader. */
  readonly #deliverDetached = (): void => runDetached(() => this.#deliver())

  constructor(number: number) {
    super()
    this.remotePort = number
  }

  /** Only read during a handshake, which this socket does not have. */
  get bytesRead(): number {
    return 0
  }

  get writableLength(): number {
    return this.#piece?.length ?? 0
  }

  setNoDelay(): void {}

  write(bytes: Uint8Array, taken: () => void): void {
    if (this.#ended || this.#closed) return
    assert(this.#piece === undefined, 'one write at a time')
    this.#taken = taken
    if (this.#lent || this.#copied + bytes.length > COPIED_BYTES_MAX) this.#piece = bytes
    else this.#copy(bytes)
    this.#schedule()
  }

  end(): void {
    if (this.#ended || this.#closed) return
    this.#ended = true
    this.#schedule()
  }

  destroy(): void {
    this.#close()
    this.peer.#close()
  }

  pause(): void {
    this.#flowing = false
  }

  resume(): void {
    this.#flowing = true
    this.peer.#schedule()
  }

  override on(event: string, listener: (...args: never[]) => void): this {
    super.on(event, listener as (...args: unknown[]) => void)
    if (event === 'data') this.resume()
    return this
  }

  #copy(bytes: Uint8Array): void {
    if (this.#copies.length === 0) this.#copies = new Uint8Array(COPIED_BYTES_MAX)
    this.#copies.set(bytes, this.#copied)
    this.#copied += bytes.length
  }

  #schedule(): void {
    if (this.#scheduled || (this.#copied === 0 && this.#piece === undefined && !this.#ended)) return
    this.#scheduled = true
    if (this.writableLength <= PIECE_BYTES_MAX && timeSlice.goesOn()) process.nextTick(this.#deliverDetached)
    else timeSlice.afterOthers(this.#deliverDetached)
  }

  #deliver(): void {
    this.#scheduled = false
    const { peer } = this
    if (this.#closed || !peer.#flowing) return
    const piece = this.#piece
    if (this.#copied > 0) {
      const length = this.#copied
      this.#lent = true
      peer.emit('data', this.#copies.subarray(0, length))
      this.#lent = false
      this.#copied = 0
      if (!this.#closed && this.#piece === undefined) this.#taken()
      this.#schedule()
    } else if (piece !== undefined) {
      peer.emit('data', piece)
      this.#piece = undefined
      if (!this.#closed) this.#taken()
      // The callback may have written more, and the reader may have paused.
      this.#schedule()
    } else if (this.#ended && !this.#endDelivered) {
      this.#endDelivered = true
      peer.emit('end')
      if (peer.#endDelivered) this.destroy()
      else if (!peer.allowHalfOpen) peer.end()
    }
  }

  #close(): void {
    if (this.#closed) return
    this.#closed = true
    this.#piece = undefined
    this.#copied = 0
    this.#copies = NOTHING
    runDetached(() => process.nextTick(() => this.emit('close')))
  }
}
