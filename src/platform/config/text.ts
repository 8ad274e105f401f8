// The decoding of everything that users save as text: UTF-8, or the UTF-16 that a byte order mark declares, as
// Windows PowerShell writes it.
import { getBOMEncoding, TextDecoder } from '@exodus/bytes/encoding-lite.js'

/** The bytes that tell UTF-16 from UTF-8. */
const MARK_BYTES = 2

/** Returns the text without its byte order mark. Throws a `SyntaxError` that names the encoding. */
export function decodeText(bytes: Uint8Array): string {
  return decoderFor(bytes)(bytes, false)
}

/** Like `decodeText`, for an input that may be endless. */
export async function* decodeStream(source: AsyncIterable<Uint8Array>): AsyncGenerator<string, void> {
  let start = Buffer.alloc(0)
  let decode: Decode | undefined
  for await (const part of source) {
    if (decode) {
      yield decode(part, true)
      continue
    }
    start = Buffer.concat([start, part])
    if (start.length < MARK_BYTES) continue
    decode = decoderFor(start)
    yield decode(start, true)
  }
  yield decode ? decode(new Uint8Array(), false) : decodeText(start)
}

type Decode = (bytes: Uint8Array, hasMore: boolean) => string

function decoderFor(start: Uint8Array): Decode {
  const decoder = new TextDecoder(getBOMEncoding(start) ?? 'utf-8', { fatal: true })
  const invalid = (): Error =>
    new SyntaxError(`it is not valid ${decoder.encoding.toUpperCase()} text; save it as UTF-8`)

  return (bytes, hasMore) => {
    let text: string
    try {
      text = decoder.decode(bytes, { stream: hasMore })
    } catch {
      throw invalid()
    }
    // No text has this character, but UTF-16 without its mark would otherwise pass as a wrong password.
    if (text.includes('\0')) throw invalid()
    return text
  }
}
