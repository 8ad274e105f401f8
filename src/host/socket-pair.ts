import { AsyncResource } from 'node:async_hooks'
import { EventEmitter } from 'node:events'
import { assert, type ByteStream } from '../base/index.ts'

/** Shown as the host of the peer; pairs are told from each other by numbers in place of ports. */
export const IN_PROCESS = 'in-process'
let pairs = 0

/**
 * What is delivered before the event loop looks at everyone else: so many pieces of all pairs together, for so long, of
 * at most so many bytes. A call and its answer take two.
 */
const PIECES_PER_TURN = 64
const TURN_MS_MAX = 5
const PIECE_BYTES_HASTY = 32 * 1024

/**
 * Two ends of a connection within this process: what one writes the other reads, without a system call. It is delivered later than the write, never inside of it, and while the reader pauses it is not taken.
 */
export function socketPair(): readonly [ByteStream, ByteStream] {
  const number = ++pairs
  const one = new PairedSocket(number)
  const other = new PairedSocket(number)
  one.peer = other
  other.peer = one
  return [one, other]
}

/** The turn that all pairs of the process share. */
const turn = {
  pieces: 0,
  /** On a clock that may be set: a jump only makes one turn shorter or longer. */
  endsMs: 0,
  goesOn(): boolean {
    if (this.pieces === 0) this.endsMs = Date.now() + TURN_MS_MAX
    return ++this.pieces <= PIECES_PER_TURN && Date.now() < this.endsMs
  },
  afterOthers(deliver: () => void): void {
    setImmediate(() => {
      this.pieces = 0
      deliver()
    })
  },
}

/** Small writes are copied, as a kernel does, so that their writer may fill the same memory again, bytes. */
const COPIED_BYTES_MAX = 16 * 1024
const NOTHING = new Uint8Array(0)

class PairedSocket extends EventEmitter implements ByteStream {
  readonly remoteAddress = IN_PROCESS
  readonly remotePort: number
  readonly gathers = false
  allowHalfOpen = true
  /** Set once, when the pair is made. */
  peer!: PairedSocket
  /** Copies under way to the peer, before the piece. */
  #copies = NOTHING
  #copied = 0
  /** The peer reads the copies right now. */
  #lent = false
  /** Under way to the peer. */
  #piece: Uint8Array | undefined
  #taken: () => void = () => {}
  #flowing = false
  #ended = false
  /** The peer heard of the end. */
  #endTold = false
  #closed = false
  #scheduled = false
  /** A socket is read in the context that it was made in: that of whoever writes must not reach the reader. */
  readonly #inItsContext = AsyncResource.bind(() => this.#deliver())

  constructor(number: number) {
    super()
    this.remotePort = number
  }

  /** Nobody asks before the handshake of a socket is over, and this one has none. */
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
    if (this.writableLength <= PIECE_BYTES_HASTY && turn.goesOn()) process.nextTick(this.#inItsContext)
    else turn.afterOthers(this.#inItsContext)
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
      // What was just taken may have made room for more, and the reader may pause.
      this.#schedule()
    } else if (this.#ended && !this.#endTold) {
      this.#endTold = true
      peer.emit('end')
      if (peer.#endTold) this.destroy()
      else if (!peer.allowHalfOpen) peer.end()
    }
  }

  #close(): void {
    if (this.#closed) return
    this.#closed = true
    this.#piece = undefined
    this.#copied = 0
    this.#copies = NOTHING
    process.nextTick(() => this.emit('close'))
  }
}
