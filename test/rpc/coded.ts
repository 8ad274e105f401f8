import type { CodecName } from '../../src/platform/bytes/codec/index.ts'
import { ByteWriter } from '../../src/platform/bytes/index.ts'
import { codecNamed } from '../../src/platform/host/codecs/index.ts'

export function encode(name: CodecName, value: unknown): Uint8Array {
  const writer = new ByteWriter()
  codecNamed(name).encode(writer, value)
  return writer.take()
}

export function decode(name: CodecName, bytes: Uint8Array): unknown {
  return codecNamed(name).decode(bytes, 0, bytes.length)
}
