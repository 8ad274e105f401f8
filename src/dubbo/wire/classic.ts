// A frame of the dubbo:// protocol has a header of 16 bytes, big-endian, and a body that is one Hessian stream:
//
//   u16 0xdabb   u8 flags and serialization   u8 status   u64 request id   u32 body length
import { isFenbuError } from '../../platform/base/index.ts'
import { ByteWriter } from '../../platform/bytes/index.ts'
import { dubboError } from '../errors.ts'
import { HessianReader } from '../hessian/reader.ts'
import type { HessianValue } from '../hessian/value.ts'
import { HessianWriter } from '../hessian/writer.ts'
import { fastjson2Text } from './fastjson2.ts'

export const FLAGS = { request: 0x80, twoWay: 0x40, event: 0x20 } as const
export const STATUS_OK = 20
export const HESSIAN_2 = 2
const FASTJSON_2 = 23
const MAGIC = 0xdabb
export const HEADER_BYTES = 16

export interface ClassicFrame {
  readonly flags: number
  readonly status: number
  readonly id: bigint
  /** Empty if the frame is too large. */
  readonly body: Uint8Array
  /** The announced size of the body. */
  readonly bodyBytes: number
}

export function encodeClassic(
  flags: number,
  status: number,
  id: bigint,
  values: readonly HessianValue[],
): Uint8Array {
  const out = new ByteWriter()
  out.uint16(MAGIC)
  out.uint8(flags | HESSIAN_2)
  out.uint8(status)
  out.uint64(id)
  out.uint32(0)
  const writer = new HessianWriter(out)
  for (const value of values) writer.value(value)
  out.setUint32At(HEADER_BYTES - 4, out.length - HEADER_BYTES)
  return out.view()
}

export function serializationOf({ flags }: ClassicFrame): number {
  return flags & 0x1f
}

/**
 * Reads the body of an event or a failure, which is one string. The provider writes it in its default serialization,
 * whatever the requests use, and that is fastjson2 in Dubbo 3.2. Undefined if it cannot be read.
 */
export function textOf(frame: ClassicFrame): string | undefined {
  if (serializationOf(frame) === FASTJSON_2) return fastjson2Text(frame.body)
  if (serializationOf(frame) !== HESSIAN_2) return undefined
  try {
    const value = new HessianReader(frame.body).value()
    return typeof value === 'string' ? value : undefined
  } catch (error) {
    if (!isFenbuError(error)) throw error
    return undefined
  }
}

/** Splits a byte stream into frames. The body of an oversized frame is discarded, so that later frames can be read. */
export class ClassicFrames {
  readonly #bodyBytesMax: number
  #chunks: Buffer[] = []
  #length = 0
  #needed = HEADER_BYTES
  #bytesToSkip = 0

  constructor(bodyBytesMax: number) {
    this.#bodyBytesMax = bodyBytesMax
  }

  /** Yields the frames that the chunk completes, and an oversized one at its header. Throws `DUBBO_MESSAGE_INVALID`. */
  *push(chunk: Buffer): Generator<ClassicFrame> {
    this.#keep(chunk)
    while (this.#length >= this.#needed) {
      const bytes = this.#chunks.length === 1 ? this.#chunks[0]! : Buffer.concat(this.#chunks)
      if (bytes.readUInt16BE(0) !== MAGIC)
        throw dubboError('DUBBO_MESSAGE_INVALID', 'the peer does not speak the dubbo:// protocol')
      const bodyBytes = bytes.readUInt32BE(HEADER_BYTES - 4)
      const keptBytes = bodyBytes > this.#bodyBytesMax ? 0 : bodyBytes
      const end = HEADER_BYTES + keptBytes
      if (bytes.length < end) {
        this.#chunks = [bytes]
        this.#needed = end
        return
      }
      this.#chunks = []
      this.#length = 0
      this.#needed = HEADER_BYTES
      this.#bytesToSkip = bodyBytes - keptBytes
      this.#keep(bytes.subarray(end))
      const body = bytes.subarray(HEADER_BYTES, end)
      yield { flags: bytes[2]!, status: bytes[3]!, id: bytes.readBigUInt64BE(4), body, bodyBytes }
    }
  }

  #keep(chunk: Buffer): void {
    const skipped = Math.min(this.#bytesToSkip, chunk.length)
    this.#bytesToSkip -= skipped
    if (skipped === chunk.length) return
    this.#chunks.push(chunk.subarray(skipped))
    this.#length += chunk.length - skipped
  }
}
