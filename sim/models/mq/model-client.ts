import { ByteWriter } from '../../../src/platform/bytes/index.ts'
import {
  type AnyMethod,
  EMPTY_TABLE,
  FRAME_END,
  FRAME_HEAD_BYTES,
  FRAME_TYPE,
  frameBytes,
  METHODS,
  type MethodFields,
  type MethodName,
  type MethodSpec,
  PROTOCOL_HEADER,
  readMethod,
  writeMethod,
} from '../../../src/protocols/amqp/index.ts'
import {
  AmqpConnection,
  type Broker,
  type ClientLink,
  type Peer,
} from '../../../src/server/broker/core/index.ts'

const CHANNEL = 1
const PEER: Peer = { address: 'model', isLoopback: true, certificateName: undefined }
const text = new TextDecoder()
/** Shared buffer for building frames. */
const frames = new ByteWriter()
/** The handshake up to an open channel. */
const HELLO: readonly Uint8Array[] = [
  PROTOCOL_HEADER,
  methodFrame(0, 'connection.start-ok', {
    clientProperties: EMPTY_TABLE,
    mechanism: 'PLAIN',
    response: new TextEncoder().encode('\0guest\0guest'),
    locale: 'en_US',
  }),
  methodFrame(0, 'connection.tune-ok', { channelMax: 0, frameMax: 0, heartbeat: 0 }),
  methodFrame(0, 'connection.open', { virtualHost: '/', capabilities: '', insist: false }),
  methodFrame(CHANNEL, 'channel.open', { outOfBand: '' }),
]

/** Handles a method from the broker. `body` is set for methods with content. */
export type MethodHandler = (method: AnyMethod, body: string) => void

/**
 * A single-channel AMQP client with a zero-latency connection to a simulated broker. Its frames are delivered as soon
 * as the broker accepts them; `poll` handles the broker's frames.
 */
export class ModelClient implements ClientLink {
  readonly peer: Peer = PEER
  readonly writer: ByteWriter = new ByteWriter()
  readonly isFull = false
  isFinished = false
  readonly #connection: AmqpConnection
  readonly #handler: MethodHandler
  readonly #frames: Uint8Array[] = []
  #isHeld = false
  /** The method whose content has not arrived yet. */
  #announced: AnyMethod | undefined

  constructor(broker: Broker, handler: MethodHandler) {
    this.#handler = handler
    this.#connection = new AmqpConnection(broker, this)
    this.#frames.push(...HELLO)
    this.#deliver()
  }

  send<Name extends MethodName>(name: Name, fields: MethodFields<Name>): void {
    this.#push(methodFrame(CHANNEL, name, fields))
  }

  /** Sends a persistent message to a queue; `body` is ASCII. */
  publish(routingKey: string, body: string): void {
    this.send('basic.publish', { ticket: 0, exchange: '', routingKey, mandatory: false, immediate: false })
    this.#push(
      contentFrame(FRAME_TYPE.HEADER, () => {
        frames.uint16(METHODS['basic.publish'].classId)
        frames.uint16(0)
        frames.counter(body.length)
        for (const byte of PERSISTENT) frames.uint8(byte)
      }),
    )
    this.#push(contentFrame(FRAME_TYPE.BODY, () => frames.utf8(body)))
  }

  /** True if frames from the broker are waiting. */
  get hasInput(): boolean {
    return this.writer.length > 0
  }

  /** Handles the broker's frames, including replies to frames sent meanwhile. */
  poll(): void {
    while (this.writer.length > 0) {
      const bytes = this.writer.copyAndReset()
      for (let at = 0; at < bytes.length; ) {
        const end = at + frameBytes(bytes, at, bytes.length)
        this.#take(bytes, at, end)
        at = end
      }
    }
  }

  /** The connection breaks. */
  close(): void {
    this.isFinished = true
    this.#connection.closed()
  }

  hold(): void {
    this.#isHeld = true
  }

  release(): void {
    this.#isHeld = false
    this.#deliver()
  }

  established(): void {}

  end(): void {
    this.isFinished = true
  }

  #take(bytes: Uint8Array, start: number, end: number): void {
    const type = bytes[start]
    if (type === FRAME_TYPE.METHOD) {
      const method = readMethod(bytes, start, end)
      if ((METHODS[method.name] as MethodSpec).content) this.#announced = method
      else this.#handler(method, '')
    } else if (type === FRAME_TYPE.BODY)
      this.#handler(this.#announced!, text.decode(bytes.subarray(start + FRAME_HEAD_BYTES, end - 1)))
  }

  #push(frame: Uint8Array): void {
    this.#frames.push(frame)
    this.#deliver()
  }

  #deliver(): void {
    while (!this.#isHeld && !this.isFinished) {
      const frame = this.#frames.shift()
      if (frame === undefined) return
      this.#connection.frame(frame, 0, frame.length)
    }
  }
}

/** Encoded properties with delivery mode 2. */
const PERSISTENT: readonly number[] = [0x10, 0, 2]

function methodFrame<Name extends MethodName>(
  channel: number,
  name: Name,
  fields: MethodFields<Name>,
): Uint8Array {
  writeMethod(frames, channel, name, fields)
  return frames.copyAndReset()
}

function contentFrame(type: number, writePayload: () => void): Uint8Array {
  frames.uint8(type)
  frames.uint16(CHANNEL)
  frames.uint32(0)
  writePayload()
  frames.setUint32At(3, frames.length - FRAME_HEAD_BYTES)
  frames.uint8(FRAME_END)
  return frames.copyAndReset()
}
