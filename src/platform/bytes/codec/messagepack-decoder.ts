import type { FenbuError } from '../../base/index.ts'
import { DEPTH_MAX, HEAVY_OBJECT_COST, OBJECT_COST, objectsMax, tooManyObjects } from './codec.ts'
import { keysCollide } from './colliding-keys.ts'
import { codecError } from './errors.ts'
import type { HostTypes } from './host-types.ts'
import { BIGINT_BYTES_MAX, EXTENSION, UINT32 } from './messagepack-format.ts'
import { readText, TextCache } from './text.ts'

/** The largest time value of a Date (ECMA-262 §21.4.1.1). */
const DATE_MS_MAX = 8.64e15
const NANOSECONDS = 1_000_000_000

const LOADED_BYTES = new Uint8Array(8)
const LOADED = new DataView(LOADED_BYTES.buffer)

/**
 * Decodes untrusted MessagePack. Allocation follows the bytes present, never a declared length. Depth and object count
 * are limited. The key `__proto__` is rejected, and every other key becomes an own property.
 */
export class MessagePackDecoder {
  readonly #host: HostTypes
  readonly #keys = new TextCache()
  #bytes: Uint8Array = new Uint8Array(0)
  #at = 0
  #end = 0
  #length = 0
  #objectsLeft = 0

  constructor(host: HostTypes) {
    this.#host = host
  }

  /** Decodes the single value that fills [start, end). */
  decode(bytes: Uint8Array, start: number, end: number): unknown {
    this.#bytes = bytes
    this.#at = start
    this.#end = end
    this.#length = end - start
    this.#objectsLeft = objectsMax(this.#length)
    const value = this.#value(0)
    if (this.#at !== end) throw invalid(`${end - this.#at} bytes after the value`)
    return value
  }

  #value(depth: number): unknown {
    const head = this.#bytes[this.#take(1)]!
    if (head < 0x80) return head
    if (head < 0x90) return this.#record(head & 0x0f, depth + 1)
    if (head < 0xa0) return this.#array(head & 0x0f, depth + 1)
    if (head < 0xc0) return this.#text(head & 0x1f)
    if (head >= 0xe0) return head - 0x100
    return this.#longForm(head, depth)
  }

  #longForm(head: number, depth: number): unknown {
    switch (head) {
      case 0xc0:
        return null
      case 0xc2:
        return false
      case 0xc3:
        return true
      case 0xc4:
        return this.#binary(this.#uint8())
      case 0xc5:
        return this.#binary(this.#uint16())
      case 0xc6:
        return this.#binary(this.#uint32())
      case 0xc7:
        return this.#extension(this.#uint8(), depth)
      case 0xc8:
        return this.#extension(this.#uint16(), depth)
      case 0xc9:
        return this.#extension(this.#uint32(), depth)
      case 0xca:
        return this.#load(this.#take(4), 4).getFloat32(0)
      case 0xcb:
        return this.#load(this.#take(8), 8).getFloat64(0)
      case 0xcc:
        return this.#uint8()
      case 0xcd:
        return this.#uint16()
      case 0xce:
        return this.#uint32()
      case 0xcf:
        return this.#wide(this.#uint32())
      case 0xd0:
        return this.#load(this.#take(1), 1).getInt8(0)
      case 0xd1:
        return this.#load(this.#take(2), 2).getInt16(0)
      case 0xd2:
        return this.#load(this.#take(4), 4).getInt32(0)
      case 0xd3:
        return this.#wide(this.#load(this.#take(4), 4).getInt32(0))
      case 0xd4:
      case 0xd5:
      case 0xd6:
      case 0xd7:
      case 0xd8:
        return this.#extension(1 << (head - 0xd4), depth)
      case 0xd9:
        return this.#text(this.#uint8())
      case 0xda:
        return this.#text(this.#uint16())
      case 0xdb:
        return this.#text(this.#uint32())
      case 0xdc:
        return this.#array(this.#uint16(), depth + 1)
      case 0xdd:
        return this.#array(this.#uint32(), depth + 1)
      case 0xde:
        return this.#record(this.#uint16(), depth + 1)
      case 0xdf:
        return this.#record(this.#uint32(), depth + 1)
      default:
        throw invalid(`byte 0x${head.toString(16)} starts no value`)
    }
  }

  #array(count: number, depth: number): unknown[] {
    this.#checkContainer(count, 1, depth)
    // Most calls have one argument. An array that grows by `push` starts with a capacity of 17.
    if (count === 1) return [this.#value(depth)]
    const values: unknown[] = []
    for (let i = 0; i < count; i++) values.push(this.#value(depth))
    return values
  }

  #record(count: number, depth: number): Record<string, unknown> {
    this.#checkContainer(count, 2, depth)
    const record: Record<string, unknown> = {}
    for (let i = 0; i < count; i++) {
      const key = this.#key()
      if (key === '__proto__') throw invalid('a key __proto__')
      record[key] = this.#value(depth)
    }
    return record
  }

  #key(): string {
    const head = this.#bytes[this.#take(1)]!
    if (head >= 0xa0 && head < 0xc0) {
      const length = head & 0x1f
      const at = this.#take(length)
      return this.#keys.read(this.#bytes, at, length)
    }
    this.#at--
    const key = this.#value(DEPTH_MAX)
    if (typeof key === 'string') return key
    if (typeof key === 'number') return String(key)
    throw invalid('a key that is neither text nor number')
  }

  #text(length: number): string {
    return readText(this.#bytes, this.#take(length), length)
  }

  #binary(length: number): Uint8Array {
    this.#count(HEAVY_OBJECT_COST)
    const at = this.#take(length)
    // `slice()` of a Buffer would share its memory.
    return new Uint8Array(this.#bytes.subarray(at, at + length))
  }

  /** 64-bit integers are numbers while exact, else bigints. */
  #wide(high: number): number | bigint {
    const low = this.#uint32()
    const value = high * UINT32 + low
    return Number.isSafeInteger(value) ? value : BigInt(high) * BigInt(UINT32) + BigInt(low)
  }

  #extension(length: number, depth: number): unknown {
    const type = this.#load(this.#take(1), 1).getInt8(0)
    const at = this.#take(length)
    switch (type) {
      case EXTENSION.timestamp:
        this.#count(OBJECT_COST)
        return this.#host.fromMs(this.#timestampMs(at, length))
      case EXTENSION.undefined:
        if (length !== 0) throw invalid(`an undefined of ${length} bytes`)
        return undefined
      case EXTENSION.bigint:
        return this.#bigint(at, length)
      case EXTENSION.map:
        return this.#map(this.#nested(at, length, depth))
      case EXTENSION.set:
        return this.#set(this.#nested(at, length, depth))
      case EXTENSION.buffer:
        this.#count(HEAVY_OBJECT_COST)
        return this.#host.toBuffer(this.#bytes.subarray(at, at + length))
      default:
        throw invalid(`extension type ${type} is unknown`)
    }
  }

  #timestampMs(at: number, length: number): number {
    if (length === 4) return this.#load(at, 4).getUint32(0) * 1000
    if (length === 8) {
      const first = this.#load(at, 4).getUint32(0)
      return timeOf((first & 3) * UINT32 + this.#load(at + 4, 4).getUint32(0), first >>> 2)
    }
    if (length !== 12) throw invalid(`a timestamp of ${length} bytes`)
    return timeOf(Number(this.#load(at + 4, 8).getBigInt64(0)), this.#load(at, 4).getUint32(0))
  }

  #bigint(at: number, length: number): bigint {
    if (length === 0 || length > BIGINT_BYTES_MAX) throw invalid(`a bigint of ${length} bytes`)
    this.#count(OBJECT_COST)
    let digits = '0x'
    for (let i = at; i < at + length; i++) digits += this.#bytes[i]!.toString(16).padStart(2, '0')
    return BigInt.asIntN(length * 8, BigInt(digits))
  }

  #map(flat: readonly unknown[]): Map<unknown, unknown> {
    if (flat.length % 2 !== 0) throw invalid('a map with a key that has no value')
    if (keysCollide(flat, 2)) throw invalid('a map whose keys were chosen to collide')
    const map = new Map<unknown, unknown>()
    for (let i = 0; i < flat.length; i += 2) map.set(flat[i], flat[i + 1])
    return map
  }

  #set(members: readonly unknown[]): Set<unknown> {
    if (keysCollide(members, 1)) throw invalid('a set whose members were chosen to collide')
    return new Set(members)
  }

  /** Decodes the array inside an extension value, which it must fill exactly. */
  #nested(at: number, length: number, depth: number): unknown[] {
    this.#count(HEAVY_OBJECT_COST)
    const outerEnd = this.#end
    this.#at = at
    this.#end = at + length
    const value = this.#value(depth)
    if (!Array.isArray(value) || this.#at !== at + length) throw invalid('a map or set that is not one array')
    this.#end = outerEnd
    return value
  }

  #checkContainer(count: number, bytesPerEntry: number, depth: number): void {
    if (depth > DEPTH_MAX) throw invalid(`nested deeper than ${DEPTH_MAX} levels`)
    if (count * bytesPerEntry > this.#end - this.#at)
      throw invalid(`${count} entries announced, ${this.#end - this.#at} bytes left`)
    this.#count(OBJECT_COST)
  }

  #count(cost: number): void {
    this.#objectsLeft -= cost
    if (this.#objectsLeft < 0) throw invalid(tooManyObjects(this.#length))
  }

  #uint8(): number {
    return this.#bytes[this.#take(1)]!
  }

  #uint16(): number {
    return this.#load(this.#take(2), 2).getUint16(0)
  }

  #uint32(): number {
    return this.#load(this.#take(4), 4).getUint32(0)
  }

  /**
   * Copies up to 8 bytes into a shared view, valid until the next load. Creating a view of the message would cost more.
   */
  #load(at: number, length: number): DataView {
    for (let i = 0; i < length; i++) LOADED_BYTES[i] = this.#bytes[at + i]!
    return LOADED
  }

  #take(length: number): number {
    const at = this.#at
    if (length > this.#end - at) throw invalid(`${length} bytes announced, ${this.#end - at} left`)
    this.#at = at + length
    return at
  }
}

/** Converts a timestamp to whole milliseconds, rounding down. */
function timeOf(seconds: number, nanoseconds: number): number {
  const ms = seconds * 1000 + Math.floor(nanoseconds / 1_000_000)
  if (nanoseconds >= NANOSECONDS || Math.abs(ms) > DATE_MS_MAX)
    throw invalid(`a timestamp of ${seconds} s and ${nanoseconds} ns`)
  return ms
}

function invalid(what: string): FenbuError {
  return codecError('RPC_BODY_INVALID', `MessagePack: ${what}`)
}
