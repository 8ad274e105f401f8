import { ByteReader, readText } from '../../../../platform/bytes/index.ts'
import {
  checkProperties,
  EMPTY_TABLE,
  type FieldTable,
  FRAME_END,
  FRAME_HEAD_BYTES,
  FRAME_TYPE,
  mqError,
  PROPERTY_FLAG,
  propertyAt,
  readTable,
} from '../../../../protocols/amqp/index.ts'
import { settingOf } from '../limit-settings.ts'
import { copyBytes, MESSAGE_FLAG, MESSAGE_HEAD_BYTES, setMessageHead, setUint32, uint32 } from '../message.ts'
import { DURATION_MS_MAX } from '../queue/queue-arguments.ts'
import type { BufferOwner, RetainedBuffers } from './retained-buffers.ts'

/** Offset of the exchange name in `basic.publish`, after class id, method id and ticket. */
const PUBLISH_NAMES_AT = FRAME_HEAD_BYTES + 6
const MANDATORY = 1
const IMMEDIATE = 2
/** Offset of the property flags in a content header frame, after class id, weight and body size. */
const PROPERTIES_AT = FRAME_HEAD_BYTES + 12
const BASIC_CLASS = 60
const PERSISTENT = 2
const LETTER_C = 0x43
/** A buffer of this size is part of a channel's fixed cost and counts against no quota. */
const BUFFER_BYTES_MIN = 512
/** A larger buffer is released after its message. */
const BUFFER_BYTES_RETAINED = 128 * 1024
/** The properties that affect a message's routing, order or lifetime. */
const DECIDING =
  PROPERTY_FLAG.deliveryMode |
  PROPERTY_FLAG.priority |
  PROPERTY_FLAG.expiration |
  PROPERTY_FLAG.headers |
  PROPERTY_FLAG.replyTo |
  PROPERTY_FLAG.userId

/**
 * Assembles the method, header and body frames of a published message into one record (see `message.ts`). Each channel
 * has one instance, whose buffer is reused for the next message.
 */
export class IncomingMessage implements BufferOwner {
  bytes: Uint8Array = NOTHING
  exchange = ''
  routingKey = ''
  isMandatory = false
  /** The property flags. */
  properties = 0
  #length = 0
  /** The next expected frame; `idle` between messages. */
  #awaits: 'idle' | 'header' | 'body' = 'idle'
  #missingBytes = 0
  #envelopeBytes = 0
  /** Size of a buffer that is not retained. It counts against the quota for incomplete messages. */
  #heldBytes = 0
  readonly #retained: RetainedBuffers
  /** Called with each change of `#heldBytes`. */
  readonly #held: (byBytes: number) => void

  constructor(retained: RetainedBuffers, held: (byBytes: number) => void) {
    this.#retained = retained
    this.#held = held
  }

  get isIdle(): boolean {
    return this.#awaits === 'idle'
  }

  /**
   * Reads the `basic.publish` frame in [start, end). Returns true if exchange and routing key equal those of the last
   * message.
   */
  begin(bytes: Uint8Array, start: number, end: number): boolean {
    const at = start + PUBLISH_NAMES_AT
    const keyAt = at + 1 + bytes[at]!
    const flagsAt = keyAt + 1 + (bytes[keyAt] ?? 0)
    if (flagsAt + 1 >= end) throw mqError('MQ_SYNTAX_ERROR', 'basic.publish is truncated')
    const flags = bytes[flagsAt]!
    if (flags & IMMEDIATE) throw mqError('MQ_NOT_IMPLEMENTED', 'immediate=true')
    this.isMandatory = (flags & MANDATORY) !== 0
    const length = flagsAt - at
    const isRepeated = this.#isSameEnvelope(bytes, at, length)
    if (!isRepeated) {
      this.exchange = readText(bytes, at + 1, keyAt)
      this.routingKey = readText(bytes, keyAt + 1, flagsAt)
      this.#reserve(MESSAGE_HEAD_BYTES + length + 1)
      copyBytes(bytes, at, flagsAt, this.bytes, MESSAGE_HEAD_BYTES)
      this.#envelopeBytes = length
    }
    this.#length = MESSAGE_HEAD_BYTES + length
    this.#awaits = 'header'
    return isRepeated
  }

  /** Reads a content header frame. Returns true if the body is empty, which completes the message. */
  header(bytes: Uint8Array, start: number, end: number, maxBodyBytes: number): boolean {
    if (this.#awaits !== 'header')
      throw mqError('MQ_UNEXPECTED_FRAME', 'a content header frame without a preceding basic.publish')
    // Check class id and weight, because the frame is forwarded to consumers unchanged.
    if (uint32(bytes, start + FRAME_HEAD_BYTES) !== BASIC_CLASS << 16)
      throw mqError('MQ_UNEXPECTED_FRAME', "a content header frame whose class is not 'basic'")
    checkProperties(bytes, start + PROPERTIES_AT, end - 1)
    const size =
      uint32(bytes, start + FRAME_HEAD_BYTES + 4) * 0x1_0000_0000 +
      uint32(bytes, start + FRAME_HEAD_BYTES + 8)
    if (size > maxBodyBytes)
      throw mqError(
        'MQ_PRECONDITION_FAILED',
        `message size ${size} is larger than configured max size ${maxBodyBytes} (${settingOf('maxMessageBytes')})`,
      )
    const at = this.#length
    this.#reserve(at + 1 + (end - start))
    this.bytes[at] = FRAME_END
    copyBytes(bytes, start, end, this.bytes, at + 1)
    this.bytes[at + 2] = 0
    this.bytes[at + 3] = 0
    this.#length = at + 1 + (end - start)
    this.properties = (bytes[start + PROPERTIES_AT]! << 8) | bytes[start + PROPERTIES_AT + 1]!
    if (size === 0) return this.#complete()
    this.#beginBody(size)
    return false
  }

  /** Reads a body frame. Returns true if it completes the message. */
  body(bytes: Uint8Array, start: number, end: number): boolean {
    const from = start + FRAME_HEAD_BYTES
    const length = end - 1 - from
    if (this.#awaits !== 'body')
      throw mqError('MQ_UNEXPECTED_FRAME', 'a body frame without a preceding content header')
    if (length > this.#missingBytes)
      throw mqError('MQ_UNEXPECTED_FRAME', 'the body is longer than the size in its content header')
    // Allocate for the bytes received, never for the declared size.
    this.#reserve(this.#length + length + 1)
    copyBytes(bytes, from, from + length, this.bytes, this.#length)
    this.#length += length
    this.#missingBytes -= length
    if (this.#missingBytes > 0) return false
    this.bytes[this.#length++] = FRAME_END
    return this.#complete()
  }

  /** A quick scan for CC and BCC headers. It can give false positives, but no false negatives. */
  get hasExtraRoutes(): boolean {
    const at = this.#propertyAt('headers')
    if (at < 0) return false
    const end = at + 4 + uint32(this.bytes, at)
    for (let i = at + 4; i < end; i++)
      if (this.bytes[i] === LETTER_C && this.bytes[i + 1] === LETTER_C) return true
    return false
  }

  /** Decodes the headers of a complete message. */
  headers(): FieldTable {
    const at = this.#propertyAt('headers')
    return at < 0 ? EMPTY_TABLE : readTable(new ByteReader(this.bytes, at, this.#length))
  }

  /** Returns a short-string property. */
  text(name: 'replyTo' | 'userId' | 'expiration'): string | undefined {
    const at = this.#propertyAt(name)
    return at < 0 ? undefined : readText(this.bytes, at + 1, at + 1 + this.bytes[at]!)
  }

  /** Finishes the message and releases a buffer that is not retained. */
  done(): void {
    this.#awaits = 'idle'
    if (this.#heldBytes > 0) this.clear()
  }

  evicted(): void {
    if (this.isIdle) this.clear()
    else this.#hold(this.bytes.length)
  }

  clear(): void {
    this.#replace(NOTHING)
    this.#envelopeBytes = 0
    this.#awaits = 'idle'
  }

  #complete(): boolean {
    let flags = 0
    let priority = 0
    let liveMs = 0
    if (this.properties & DECIDING) {
      const mode = this.#propertyAt('deliveryMode')
      if (mode >= 0 && this.bytes[mode] === PERSISTENT) flags = MESSAGE_FLAG.PERSISTENT
      const priorityAt = this.#propertyAt('priority')
      if (priorityAt >= 0) priority = this.bytes[priorityAt]!
      if (this.properties & PROPERTY_FLAG.expiration) liveMs = ttlOf(this.text('expiration')!) + 1
    }
    setMessageHead(this.bytes, 0, this.#length, flags, priority, liveMs)
    this.#awaits = 'idle'
    return true
  }

  #propertyAt(name: Parameters<typeof propertyAt>[3]): number {
    if ((this.properties & PROPERTY_FLAG[name]) === 0) return -1
    const at = MESSAGE_HEAD_BYTES + this.#envelopeBytes + 1 + PROPERTIES_AT
    return propertyAt(this.bytes, at, this.#length, name)
  }

  #beginBody(size: number): void {
    const at = this.#length
    this.#reserve(at + FRAME_HEAD_BYTES)
    this.bytes[at] = FRAME_TYPE.BODY
    this.bytes[at + 1] = 0
    this.bytes[at + 2] = 0
    setUint32(this.bytes, at + 3, size)
    this.#length = at + FRAME_HEAD_BYTES
    this.#missingBytes = size
    this.#awaits = 'body'
  }

  /** Most messages have the exchange and routing key of the previous one, which are still in the buffer. */
  #isSameEnvelope(bytes: Uint8Array, at: number, length: number): boolean {
    if (length !== this.#envelopeBytes) return false
    for (let i = 0; i < length; i++) if (bytes[at + i] !== this.bytes[MESSAGE_HEAD_BYTES + i]) return false
    return true
  }

  #reserve(length: number): void {
    if (length <= this.bytes.length) return
    const larger = new Uint8Array(Math.max(length, this.bytes.length * 2, BUFFER_BYTES_MIN))
    larger.set(this.bytes)
    this.#replace(larger)
  }

  #replace(bytes: Uint8Array): void {
    const isLarge = bytes.length > BUFFER_BYTES_RETAINED
    this.bytes = bytes
    this.#retained.remove(this)
    if (!isLarge && bytes.length > BUFFER_BYTES_MIN) this.#retained.add(this, bytes.length)
    this.#hold(isLarge ? bytes.length : 0)
  }

  #hold(bytes: number): void {
    const by = bytes - this.#heldBytes
    this.#heldBytes = bytes
    if (by !== 0) this.#held(by)
  }
}

/** Parses the `expiration` property: milliseconds as a decimal string. */
function ttlOf(text: string): number {
  const ms = /^\d+$/.test(text) ? Number(text) : Number.NaN
  if (!(ms <= DURATION_MS_MAX)) throw mqError('MQ_PRECONDITION_FAILED', `invalid expiration '${text}'`)
  return ms
}

const NOTHING = new Uint8Array(0)
