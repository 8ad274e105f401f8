import { closeSync, openSync, readSync } from 'node:fs'
import { decodeText } from './text.ts'

/** Limit on a file. The bundle of all public authorities has about 220 KiB. */
const FILE_MIB_MAX = 16
/** A value that is PEM or Base64 text, and was given where a path belongs. */
const NOT_A_PATH = /-----|\n|^LS0tLS1|^MI[A-Za-z\d+/]{60}/
const READ_FAILURES: Readonly<Record<string, string>> = {
  ENOENT: 'it does not exist',
  EISDIR: 'it is a directory',
  EACCES: 'this user has no permission',
}

/**
 * Reads the file of certificates, keys or secrets that a flag or URL parameter names, and returns its text and its name
 * for messages. `invalid` creates the caller's error for a file that cannot be read.
 */
export function readKeyFile(
  option: string,
  path: string,
  invalid: (message: string) => Error,
): { readonly name: string; readonly text: string } {
  if (path.trim() === '') throw invalid(`${option} is empty; give the path of a file, or leave it out`)
  const isPath = !NOT_A_PATH.test(path)
  const name = isPath ? `${option} ${path}` : option
  let bytes: Buffer | undefined
  try {
    bytes = readBounded(path)
  } catch (error) {
    // The error is not kept as the cause, because it quotes the path.
    const { code = 'unknown error' } = error as NodeJS.ErrnoException
    const reason = isPath ? (READ_FAILURES[code] ?? code) : 'it takes the path of a file, not its content'
    throw invalid(`${name} cannot be read: ${reason}`)
  }
  if (bytes === undefined) throw invalid(`${name} exceeds the limit of ${FILE_MIB_MAX} MiB`)

  try {
    return { name, text: decodeText(bytes) }
  } catch (error) {
    throw invalid(`${name} cannot be read: ${(error as Error).message}`)
  }
}

/** Returns undefined for a file above the limit. It may be a pipe, whose size is unknown. */
function readBounded(path: string): Buffer | undefined {
  const bytes = Buffer.allocUnsafe(FILE_MIB_MAX * 2 ** 20 + 1)
  const file = openSync(path, 'r')
  try {
    let length = 0
    while (length < bytes.length) {
      const count = readSync(file, bytes, length, bytes.length - length, null)
      if (count === 0) return bytes.subarray(0, length)
      length += count
    }
    return undefined
  } finally {
    closeSync(file)
  }
}
