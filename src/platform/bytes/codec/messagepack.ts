import type { ByteWriter } from '../byte-writer.ts'
import type { Codec } from './codec.ts'
import type { HostTypes } from './host-types.ts'
import { MessagePackDecoder } from './messagepack-decoder.ts'
import { encodeMessage } from './messagepack-encoder.ts'

/** The default codec. It preserves plain data, bigint, Date, Map, Set, Uint8Array, Buffer and undefined. */
export function messagePackCodec(host: HostTypes): Codec {
  const decoder = new MessagePackDecoder(host)
  return {
    name: 'messagepack',
    encode: (writer: ByteWriter, value: unknown) => encodeMessage(writer, value, host),
    decode: (bytes, start, end) => decoder.decode(bytes, start, end),
  }
}
