// A frame of the dubbo:// protocol has a header of 16 bytes, big-endian, and a body that is one Hessian stream:
//
//   u16 0xdabb   u8 flags and serialization   u8 status   u64 request id   u32 body length
import { ByteWriter } from '../../bytes/index.ts'
import { rpcError } from '../../rpc/core/index.ts'
import { dubboError } from '../errors.ts'
import type { HessianValue } from '../hessian/value.ts'
import { HessianWriter } from '../hessian/writer.ts'

export const FLAGS = { request: 0x80, twoWay: 0x40, event: 0x20 } as const
export const STATUS_OK = 20
export const HESSIAN_2 = 2
const MAGIC = 0xdabb
const HEADER_BYTES = 16

export interface ClassicFrame {
  readonly flags: number
  readonly status: number
  readonly id: bigint
  readonly body: Uint8Array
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

/** Splits a byte stream into frames. */
export class ClassicFrames {
  readonly #bodyBytesMax: number
  #chunks: Buffer[] = []
  #length = 0
  #needed = HEADER_BYTES

  constructor(bodyBytesMax: number) {
    this.#bodyBytesMax = bodyBytesMax
  }

  /** Yields the frames that the chunk completes. Throws `DUBBO_MESSAGE_INVALID` or `RPC_PAYLOAD_TOO_LARGE`. */
  *push(chunk: Buffer): Generator<ClassicFrame> {
    this.#chunks.push(chunk)
    this.#length += chunk.length
    while (this.#length >= this.#needed) {
      const bytes = this.#chunks.length === 1 ? this.#chunks[0]! : Buffer.concat(this.#chunks)
      const end = this.#frameBytes(bytes)
      const isComplete = bytes.length >= end
      const rest = isComplete ? bytes.subarray(end) : bytes
      this.#chunks = rest.length === 0 ? [] : [rest]
      this.#length = rest.length
      this.#needed = isComplete ? HEADER_BYTES : end
      if (!isComplete) return
      const body = bytes.subarray(HEADER_BYTES, end)
      yield { flags: bytes[2]!, status: bytes[3]!, id: bytes.readBigUInt64BE(4), body }
    }
  }

  #frameBytes(header: Buffer): number {
    if (header.readUInt16BE(0) !== MAGIC)
      throw dubboError('DUBBO_MESSAGE_INVALID', 'the peer does not speak the dubbo:// protocol')
    const length = header.readUInt32BE(HEADER_BYTES - 4)
    if (length > this.#bodyBytesMax)
      throw rpcError(
        'RPC_PAYLOAD_TOO_LARGE',
        `a frame has ${length} bytes; maxFrameBytes is ${this.#bodyBytesMax}`,
      )
    return HEADER_BYTES + length
  }
}
