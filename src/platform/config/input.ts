import { createReadStream } from 'node:fs'
import { stat } from 'node:fs/promises'

/** Limit on a file or on standard input. It leaves room for the largest definitions, indented and in UTF-16. */
const INPUT_BYTES_MAX = 256 * 2 ** 20

/**
 * Reads a file, or a stream such as standard input, to its end. Rejects with a `RangeError` as soon as it is known to exceed
 * the limit: before reading for a regular file, and while reading for a pipe or a device.
 */
export async function readInput(
  source: string | URL | AsyncIterable<Uint8Array>,
  bytesMax: number = INPUT_BYTES_MAX,
): Promise<Buffer> {
  const isFile = typeof source === 'string' || source instanceof URL
  if (isFile && (await stat(source)).size > bytesMax) throw tooLarge('the file', bytesMax)

  const parts: Uint8Array[] = []
  let bytes = 0
  for await (const part of isFile ? createReadStream(source) : source) {
    bytes += part.length
    if (bytes > bytesMax) throw tooLarge('the input', bytesMax)
    parts.push(part)
  }
  return Buffer.concat(parts)
}

/** The error for an input above a limit of whole MiB. */
export function tooLarge(what: string, bytesMax: number): RangeError {
  return new RangeError(`${what} exceeds the limit of ${bytesMax / 2 ** 20} MiB (${bytesMax} bytes)`)
}
