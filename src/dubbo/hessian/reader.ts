import type { FenbuError } from '../../platform/base/index.ts'
import { DEPTH_MAX, objectsMax } from '../../platform/bytes/codec/index.ts'
import { dubboError } from '../errors.ts'
import { type HessianNode, type HessianValue, node } from './value.ts'

const END = 0x5a
/** Code units per call of `String.fromCharCode`. */
const UNITS_AT_ONCE = 4096

/**
 * Reads the values of one Hessian 2 stream. Time and memory are linear in its size: no announced length is allocated
 * before its bytes were seen. Throws `DUBBO_MESSAGE_INVALID`.
 */
export class HessianReader {
  readonly #bytes: Buffer
  readonly #nodes: HessianNode[] = []
  readonly #types: string[] = []
  readonly #classes: { readonly type: string; readonly fields: readonly string[] }[] = []
  readonly #budget: ObjectBudget
  #at = 0

  /** The streams of one message share a budget. */
  constructor(bytes: Uint8Array, budget: ObjectBudget = objectBudget(bytes.length)) {
    this.#bytes = Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
    this.#budget = budget
  }

  /** Reads a stream that consists of one value. */
  only(): HessianValue {
    const value = this.value()
    if (this.#at < this.#bytes.length) throw this.#invalid('bytes follow the value')
    return value
  }

  value(depth = 0): HessianValue {
    let code = this.#byte()
    for (; code === 0x43; code = this.#byte()) this.#defineClass()
    if (code >= 0x80) return code < 0xd8 ? this.#int(code) : this.#compactLong(code)
    if (isString(code)) return this.#string(code)
    if (isBinary(code)) return this.#binary(code)
    if (code < 0x40) return BigInt(((code - 0x3c) << 16) + this.#bytes.readUInt16BE(this.#take(2)))
    if (code >= 0x78) return this.#fill('list', '', code - 0x78, depth)
    if (code >= 0x70) return this.#fill('list', this.#type(), code - 0x70, depth)
    if (code >= 0x60) return this.#object(code - 0x60, depth)
    return this.#tagged(code, depth)
  }

  #tagged(code: number, depth: number): HessianValue {
    const bytes = this.#bytes
    switch (code) {
      case 0x4e:
        return null
      case 0x54:
        return true
      case 0x46:
        return false
      case 0x49:
        return this.#int(code)
      case 0x4c:
        return bytes.readBigInt64BE(this.#take(8))
      case 0x59:
        return BigInt(bytes.readInt32BE(this.#take(4)))
      case 0x44:
        return this.#double(bytes.readDoubleBE(this.#take(8)))
      case 0x5b:
      case 0x5c:
        return this.#double(code - 0x5b)
      case 0x5d:
        return this.#double(bytes.readInt8(this.#take(1)))
      case 0x5e:
        return this.#double(bytes.readInt16BE(this.#take(2)))
      case 0x5f:
        // Java writes thousandths here, although the specification says a 32-bit float.
        return this.#double(0.001 * bytes.readInt32BE(this.#take(4)))
      case 0x4a:
        return this.#date(Number(bytes.readBigInt64BE(this.#take(8))))
      case 0x4b:
        return this.#date(60_000 * bytes.readInt32BE(this.#take(4)))
      case 0x48:
        return this.#fill('map', '', undefined, depth)
      case 0x4d:
        return this.#fill('map', this.#type(), undefined, depth)
      case 0x55:
        return this.#fill('list', this.#type(), undefined, depth)
      case 0x56:
        return this.#fill('list', this.#type(), this.#count(), depth)
      case 0x57:
        return this.#fill('list', '', undefined, depth)
      case 0x58:
        return this.#fill('list', '', this.#count(), depth)
      case 0x4f:
        return this.#object(this.#count(), depth)
      case 0x51: {
        const earlier = this.#lookUp(this.#nodes, this.#count(), 'value')
        earlier.shared = true
        return earlier
      }
      default:
        throw this.#invalid(`0x${code.toString(16)} starts no value`)
    }
  }

  #double(value: number): HessianValue {
    return { kind: 'double', value }
  }

  #date(ms: number): Date {
    this.#charge(1)
    return new Date(ms)
  }

  #int(code: number): number {
    if (code === 0x49) return this.#bytes.readInt32BE(this.#take(4))
    if (code < 0x80 || code >= 0xd8) throw this.#invalid(`0x${code.toString(16)} starts no int`)
    if (code < 0xc0) return code - 0x90
    if (code < 0xd0) return ((code - 0xc8) << 8) + this.#byte()
    return ((code - 0xd4) << 16) + this.#bytes.readUInt16BE(this.#take(2))
  }

  #compactLong(code: number): bigint {
    return BigInt(code < 0xf0 ? code - 0xe0 : ((code - 0xf8) << 8) + this.#byte())
  }

  #count(): number {
    const count = this.#int(this.#byte())
    if (count < 0) throw this.#invalid(`a length or index of ${count}`)
    return count
  }

  #string(first: number): string {
    let text = ''
    for (let code = first; ; code = this.#byte()) {
      if (!isString(code)) throw this.#invalid(`0x${code.toString(16)} starts no string`)
      if (code < 0x20) return text + this.#units(code)
      if (code < 0x34) return text + this.#units(((code - 0x30) << 8) + this.#byte())
      text += this.#units(this.#bytes.readUInt16BE(this.#take(2)))
      if (code === 0x53) return text
    }
  }

  /** Reads UTF-16 code units, each encoded in one to three bytes. Some writers use four bytes for a pair. */
  #units(count: number): string {
    const bytes = this.#bytes
    const start = this.#at
    let at = start
    while (at < start + count && bytes[at]! < 0x80) at++
    this.#at = at
    let text = bytes.toString('latin1', start, at)
    for (let left = count - (at - start); left > 0; ) {
      const units: number[] = []
      while (units.length < Math.min(left, UNITS_AT_ONCE)) this.#character(units)
      left -= units.length
      if (left < 0) throw this.#invalid('a string ends inside a character')
      text += String.fromCharCode(...units)
    }
    return text
  }

  #character(units: number[]): void {
    const lead = this.#byte()
    const more = lead < 0x80 ? 0 : lead < 0xe0 ? 1 : lead < 0xf0 ? 2 : 3
    let point = more === 0 ? lead : lead & (0x3f >> more)
    let isValid = more === 0 || (lead >= 0xc0 && lead < 0xf8)
    for (let i = 0; i < more; i++) {
      const next = this.#byte()
      isValid &&= next >> 6 === 2
      point = (point << 6) | (next & 0x3f)
    }
    if (!isValid || point > 0x10ffff) throw this.#invalid('a string is not UTF-8')
    if (point < 0x10000) units.push(point)
    else units.push(0xd7c0 + (point >> 10), 0xdc00 + (point & 0x3ff))
  }

  #binary(first: number): Uint8Array {
    const chunks: Uint8Array[] = []
    for (let code = first; ; code = this.#byte()) {
      if (!isBinary(code)) throw this.#invalid(`0x${code.toString(16)} starts no binary chunk`)
      this.#charge(4)
      const length = this.#binaryLength(code)
      chunks.push(this.#bytes.subarray(this.#take(length), this.#at))
      // Copied, so that the result shares no memory with the receive buffer or Node's pool.
      if (code !== 0x41) return new Uint8Array(chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks))
    }
  }

  #binaryLength(code: number): number {
    if (code < 0x30) return code - 0x20
    return code < 0x38 ? ((code - 0x34) << 8) + this.#byte() : this.#bytes.readUInt16BE(this.#take(2))
  }

  #type(): string {
    if (!isString(this.#bytes[this.#at] ?? 0)) return this.#lookUp(this.#types, this.#count(), 'type')
    const type = this.#string(this.#byte())
    this.#types.push(type)
    return type
  }

  #defineClass(): void {
    this.#charge(1)
    const type = this.#string(this.#byte())
    const fields: string[] = []
    for (let left = this.#count(); left > 0; left--) fields.push(this.#string(this.#byte()))
    this.#classes.push({ type, fields })
  }

  #object(index: number, depth: number): HessianNode {
    const { type, fields } = this.#lookUp(this.#classes, index, 'class')
    return this.#fill('object', type, fields.length, depth, fields)
  }

  /** Reads `count` items, or those up to the end mark. */
  #fill(
    kind: HessianNode['kind'],
    type: string,
    count: number | undefined,
    depth: number,
    fields?: readonly string[],
  ): HessianNode {
    if (depth >= DEPTH_MAX) throw this.#invalid(`values are nested more than ${DEPTH_MAX} deep`)
    this.#charge(kind === 'map' ? 4 : 1)
    const filled = node(kind, type, [], fields)
    const { items } = filled
    this.#nodes.push(filled)
    if (count !== undefined) while (items.length < count) items.push(this.value(depth + 1))
    else {
      while (this.#bytes[this.#at] !== END) items.push(this.value(depth + 1))
      this.#at++
    }
    if (kind === 'map' && items.length % 2 === 1) throw this.#invalid('a map key has no value')
    return filled
  }

  #lookUp<Entry>(table: readonly Entry[], index: number, what: string): Entry {
    if (index >= table.length) throw this.#invalid(`a reference to ${what} ${index} of ${table.length}`)
    return table[index]!
  }

  #charge(objects: number): void {
    this.#budget.left -= objects
    if (this.#budget.left < 0) throw this.#invalid('the message has too many objects for its size')
  }

  #byte(): number {
    return this.#bytes[this.#take(1)]!
  }

  /** Skips bytes, and returns their offset. */
  #take(length: number): number {
    const at = this.#at
    if (at + length > this.#bytes.length) throw this.#invalid('the message ends inside a value')
    this.#at += length
    return at
  }

  #invalid(what: string): FenbuError {
    return dubboError('DUBBO_MESSAGE_INVALID', `Hessian, byte ${this.#at}: ${what}`)
  }
}

/** The number of objects that a message may still create. */
export interface ObjectBudget {
  left: number
}

export function objectBudget(messageBytes: number): ObjectBudget {
  return { left: objectsMax(messageBytes) }
}

function isString(code: number): boolean {
  return code < 0x20 || (code >= 0x30 && code < 0x34) || code === 0x52 || code === 0x53
}

function isBinary(code: number): boolean {
  return (code >= 0x20 && code < 0x30) || (code >= 0x34 && code < 0x38) || code === 0x41 || code === 0x42
}
