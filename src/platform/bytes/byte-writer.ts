import { assert, assertCounter } from '../base/index.ts'

const encoder = new TextEncoder()
const SHORT_STRING_CHARS = 24
/** Smallest size to which a buffer grows, to avoid many small reallocations. */
const GROWN_BYTES_MIN = 1024
/** Longest range for which a loop is cheaper than creating a view for a native copy. */
const LOOP_BYTES_MAX = 64

/**
 * Appends big-endian fields to a buffer that grows by doubling. `take()` hands the bytes out; a connection's
 * write slab is one of these. Positions returned by `length` can be patched later (`setInt32At`), which is how
 * a frame's length is written after its body.
 */
export class ByteWriter {
  #bytes: Uint8Array<ArrayBuffer>
  #view: DataView<ArrayBuffer>
  #length = 0

  constructor(initialBytes = 256) {
    this.#bytes = new Uint8Array(initialBytes)
    this.#view = new DataView(this.#bytes.buffer)
  }

  /** Bytes written so far. */
  get length(): number {
    return this.#length
  }

  uint8(value: number): void {
    const at = this.#grow(1)
    this.#bytes[at] = value
  }

  boolean(value: boolean): void {
    this.uint8(value ? 1 : 0)
  }

  uint16(value: number): void {
    const at = this.#grow(2)
    this.#view.setUint16(at, value)
  }

  int32(value: number): void {
    const at = this.#grow(4)
    this.#view.setInt32(at, value)
  }

  uint32(value: number): void {
    const at = this.#grow(4)
    this.#view.setUint32(at, value)
  }

  int64(value: bigint): void {
    const at = this.#grow(8)
    this.#view.setBigInt64(at, value)
  }

  uint64(value: bigint): void {
    const at = this.#grow(8)
    this.#view.setBigUint64(at, value)
  }

  float64(value: number): void {
    const at = this.#grow(8)
    this.#view.setFloat64(at, value)
  }

  /** A counter of ours as unsigned 64 bits. */
  counter(value: number): void {
    assertCounter(value, 'counter')
    const at = this.#grow(8)
    this.#view.setUint32(at, Math.floor(value / 0x1_0000_0000))
    this.#view.setUint32(at + 4, value >>> 0)
  }

  /** An unsigned LEB128 integer below 2^53. */
  varint(value: number): void {
    assertCounter(value, 'varint')
    let rest = value
    while (rest >= 0x80) {
      this.uint8((rest % 128) | 0x80)
      rest = Math.floor(rest / 128)
    }
    this.uint8(rest)
  }

  bytes(value: Uint8Array): void {
    const at = this.#grow(value.length)
    this.#bytes.set(value, at)
  }

  /** Appends `source[start, end)`, without creating a view for a short range. */
  range(source: Uint8Array, start: number, end: number): void {
    const length = end - start
    const at = this.#grow(length)
    if (length > LOOP_BYTES_MAX) this.#bytes.set(source.subarray(start, end), at)
    else for (let i = 0; i < length; i++) this.#bytes[at + i] = source[start + i]!
  }

  /** Writes text as UTF-8 and returns the number of bytes written. */
  utf8(text: string): number {
    const start = this.#length
    // A UTF-16 unit becomes at most three bytes.
    this.#grow(text.length * 3)
    const short = text.length < SHORT_STRING_CHARS ? writeShort(this.#bytes, start, text) : undefined
    const written = short ?? encoder.encodeInto(text, this.#bytes.subarray(start)).written
    this.#length = start + written
    return written
  }

  setUint8At(at: number, value: number): void {
    assert(at + 1 <= this.#length, 'patching inside what was written')
    this.#bytes[at] = value
  }

  setInt32At(at: number, value: number): void {
    assert(at + 4 <= this.#length, 'patching inside what was written')
    this.#view.setInt32(at, value)
  }

  setUint32At(at: number, value: number): void {
    assert(at + 4 <= this.#length, 'patching inside what was written')
    this.#view.setUint32(at, value)
  }

  /** Discards everything after `length`, to undo a record that turned out too large. */
  truncate(length: number): void {
    assert(length <= this.#length, 'truncating to less than was written')
    this.#length = length
  }

  /** The bytes written so far, sharing memory: valid until the next write. */
  view(from = 0): Uint8Array<ArrayBuffer> {
    return this.#bytes.subarray(from, this.#length)
  }

  /** Returns a copy of the bytes written, and resets the writer, which keeps its buffer. */
  copyAndReset(): Uint8Array<ArrayBuffer> {
    const copy = this.#bytes.slice(0, this.#length)
    this.#length = 0
    return copy
  }

  /** Hands the bytes out without a copy; the writer starts over on a fresh buffer of `nextBytes`. */
  take(nextBytes = 256): Uint8Array<ArrayBuffer> {
    const taken = this.#bytes.subarray(0, this.#length)
    this.#bytes = new Uint8Array(nextBytes)
    this.#view = new DataView(this.#bytes.buffer)
    this.#length = 0
    return taken
  }

  reset(): void {
    this.#length = 0
  }

  #grow(by: number): number {
    const at = this.#length
    const needed = at + by
    if (needed > this.#bytes.length) {
      const larger = new Uint8Array(Math.max(needed, this.#bytes.length * 2, GROWN_BYTES_MIN))
      larger.set(this.#bytes.subarray(0, at))
      this.#bytes = larger
      this.#view = new DataView(larger.buffer)
    }
    this.#length = needed
    return at
  }
}

/** Encodes a short string without the overhead of `TextEncoder`. Returns undefined if it contains surrogates. */
function writeShort(bytes: Uint8Array, start: number, text: string): number | undefined {
  let at = start
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i)
    if (code < 0x80) bytes[at++] = code
    else if (code < 0x800) {
      bytes[at++] = 0xc0 | (code >> 6)
      bytes[at++] = 0x80 | (code & 0x3f)
    } else if ((code & 0xf800) !== 0xd800) {
      bytes[at++] = 0xe0 | (code >> 12)
      bytes[at++] = 0x80 | ((code >> 6) & 0x3f)
      bytes[at++] = 0x80 | (code & 0x3f)
    } else return undefined
  }
  return at - start
}
