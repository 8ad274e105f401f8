// A string in JSONB, the binary format of fastjson2, as Dubbo frames it:
//
//   u32 length of the rest   u8 type   length of the text in bytes, as a JSONB int   the text
//
// The types 0x49 to 0x78 are Latin-1 strings of 0 to 47 bytes, and have no length field.

const [SHORT_FIRST, SHORT_LAST] = [0x49, 0x78]
const UTF_16_BIG_ENDIAN = 0x7d
const ENCODINGS: Readonly<Record<number, BufferEncoding>> = {
  121: 'latin1',
  122: 'utf8',
  124: 'utf16le',
  [UTF_16_BIG_ENDIAN]: 'utf16le',
}

/** Returns undefined for any other value. */
export function fastjson2Text(body: Uint8Array): string | undefined {
  const [type = 0, first = 0] = body.subarray(4)
  if (type >= SHORT_FIRST && type <= SHORT_LAST) return Buffer.from(body.subarray(5)).toString('latin1')
  const encoding = ENCODINGS[type]
  if (encoding === undefined) return undefined
  // The text fills the rest of the body, so only the size of its length field matters.
  const lengthBytes = first < 0x30 ? 1 : first < 0x40 ? 2 : first < 0x48 ? 3 : 5
  const text = Buffer.from(body.subarray(5 + lengthBytes))
  if (type === UTF_16_BIG_ENDIAN) text.subarray(0, text.length & ~1).swap16()
  return text.toString(encoding)
}
