// Field encodings that the formats of data sets share.
import { ByteReader, ByteWriter, bytesError } from '../../platform/bytes/index.ts'

/** Writes text as a u32 length and UTF-8. */
export function writeString(writer: ByteWriter, text: string): void {
  const at = writer.length
  writer.uint32(0)
  writer.setUint32At(at, writer.utf8(text))
}

export function readString(reader: ByteReader): string {
  return reader.utf8(reader.uint32())
}

/** Returns the choice that a byte on the wire stands for. Throws `BYTES_INVALID`. */
export function choiceAt<Choice>(choices: readonly Choice[], index: number): Choice {
  const choice = choices[index]
  if (choice === undefined) throw bytesError('BYTES_INVALID', `${index} is not one of ${choices.join(', ')}`)
  return choice
}

/** Encodes items one after the other, without a count. */
export function encodeList<Item>(
  items: readonly Item[],
  write: (writer: ByteWriter, item: Item) => void,
): Uint8Array {
  const writer = new ByteWriter(64)
  for (const item of items) write(writer, item)
  return writer.view()
}

/** Decodes the result of `encodeList`. Throws `BYTES_…`. */
export function decodeList<Item>(bytes: Uint8Array, read: (reader: ByteReader) => Item): Item[] {
  const reader = new ByteReader(bytes)
  const items: Item[] = []
  while (reader.remaining > 0) items.push(read(reader))
  return items
}

/** A 32-bit hash of a string and a safe integer, for digests. */
export function hashOf(text: string, number: number): number {
  let hash = Math.imul(number | 0, 0x9e3779b1) ^ Math.floor(number / 2 ** 32)
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193)
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  return hash ^ (hash >>> 13)
}
