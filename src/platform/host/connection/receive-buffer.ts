const NOTHING: Uint8Array<ArrayBuffer> = new Uint8Array(0)

/**
 * Received bytes that are not delivered yet. They are copied in, so that a few bytes do not pin the 64 KiB block of
 * their read. The buffer is at most twice the bytes received, whatever a length field declares, and doubles so that
 * copying stays linear.
 */
export class ReceiveBuffer {
  #bytes = NOTHING
  #start = 0
  #end = 0

  get length(): number {
    return this.#end - this.#start
  }

  /** Appends bytes. `neededBytes`, if known, is the most that the buffer must hold before some is consumed. */
  add(piece: Uint8Array, neededBytes?: number): void {
    if (this.#end + piece.length > this.#bytes.length) this.#grow(piece.length, neededBytes)
    this.#bytes.set(piece, this.#end)
    this.#end += piece.length
  }

  /** The buffered bytes, sharing memory: valid until the next `add`. */
  view(): Uint8Array {
    return this.#bytes.subarray(this.#start, this.#end)
  }

  /** Discards the first `length` bytes, and frees the memory that the rest does not need. */
  consume(length: number): void {
    this.#start += length
    if (this.#start === this.#end) this.clear()
    else if (this.length * 4 < this.#bytes.length) this.#grow(0)
  }

  clear(): void {
    this.#bytes = NOTHING
    this.#start = 0
    this.#end = 0
  }

  #grow(by: number, neededBytes = Number.POSITIVE_INFINITY): void {
    const length = this.length
    const larger = new Uint8Array(Math.max(length + by, Math.min(length * 2, neededBytes)))
    larger.set(this.#bytes.subarray(this.#start, this.#end))
    this.#bytes = larger
    this.#start = 0
    this.#end = length
  }
}
