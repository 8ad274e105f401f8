import type { ByteWriter } from '../../platform/bytes/index.ts'
import type { HessianNode, HessianValue } from './value.ts'

/** Code units or bytes in one chunk. */
const CHUNK = 0x8000
const NO_SURROGATE = /^[^\ud800-\udfff]*$/

/** Appends the values of one Hessian 2 stream. They must be acyclic; a shared value is written each time. */
export class HessianWriter {
  readonly #out: ByteWriter
  #classes: Map<string, number> | undefined

  constructor(out: ByteWriter) {
    this.#out = out
  }

  value(value: HessianValue): void {
    const out = this.#out
    if (typeof value === 'string') this.#string(value)
    else if (typeof value === 'number') this.#int(value)
    else if (typeof value === 'boolean') out.uint8(value ? 0x54 : 0x46)
    else if (typeof value === 'bigint') this.#long(0x4c, value)
    else if (value === null) out.uint8(0x4e)
    else if (value instanceof Uint8Array) this.#binary(value)
    else if (value instanceof Date) this.#long(0x4a, BigInt(value.getTime()))
    else if (value.kind === 'double') {
      out.uint8(0x44)
      out.float64(value.value)
    } else this.#node(value)
  }

  #node(node: HessianNode): void {
    const { kind, type, items } = node
    if (kind === 'object') this.#instance(node)
    else {
      if (kind === 'map') this.#out.uint8(type === '' ? 0x48 : 0x4d)
      else this.#out.uint8(type === '' ? 0x58 : 0x56)
      if (type !== '') this.#string(type)
      if (kind === 'list') this.#int(items.length)
    }
    for (const item of items) this.value(item)
    if (kind === 'map') this.#out.uint8(0x5a)
  }

  #instance({ type, fields }: HessianNode): void {
    this.#classes ??= new Map()
    const key = JSON.stringify([type, fields])
    let index = this.#classes.get(key)
    if (index === undefined) {
      index = this.#classes.size
      this.#classes.set(key, index)
      this.#out.uint8(0x43)
      this.#string(type)
      this.#int(fields.length)
      for (const field of fields) this.#string(field)
    }
    this.#out.uint8(index < 16 ? 0x60 + index : 0x4f)
    if (index >= 16) this.#int(index)
  }

  #int(value: number): void {
    if (value >= -16 && value <= 47) this.#out.uint8(0x90 + value)
    else {
      this.#out.uint8(0x49)
      this.#out.int32(value)
    }
  }

  #long(code: number, value: bigint): void {
    this.#out.uint8(code)
    this.#out.int64(value)
  }

  #string(text: string): void {
    const out = this.#out
    let at = 0
    while (text.length - at > CHUNK) {
      // A chunk must not end between the halves of a surrogate pair.
      const length = text.charCodeAt(at + CHUNK - 1) >> 10 === 0x36 ? CHUNK - 1 : CHUNK
      out.uint8(0x52)
      out.uint16(length)
      this.#units(text.slice(at, at + length))
      at += length
    }
    const length = text.length - at
    out.uint8(length < 32 ? length : 0x53)
    if (length >= 32) out.uint16(length)
    this.#units(text.slice(at))
  }

  /** Unlike UTF-8, Hessian encodes each half of a surrogate pair in three bytes. */
  #units(text: string): void {
    const out = this.#out
    if (NO_SURROGATE.test(text)) {
      out.utf8(text)
      return
    }
    for (let at = 0; at < text.length; at++) {
      const unit = text.charCodeAt(at)
      if (unit >= 0x800) {
        out.uint8(0xe0 | (unit >> 12))
        out.uint8(0x80 | ((unit >> 6) & 0x3f))
      } else if (unit >= 0x80) out.uint8(0xc0 | (unit >> 6))
      out.uint8(unit < 0x80 ? unit : 0x80 | (unit & 0x3f))
    }
  }

  #binary(bytes: Uint8Array): void {
    for (let at = 0; at === 0 || at < bytes.length; at += CHUNK) {
      const end = Math.min(at + CHUNK, bytes.length)
      this.#out.uint8(end < bytes.length ? 0x41 : 0x42)
      this.#out.uint16(end - at)
      this.#out.range(bytes, at, end)
    }
  }
}
