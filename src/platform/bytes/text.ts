import { bytesError } from './errors.ts'

const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

const SLOTS = 4096
/** Longest cached string; longer ones rarely repeat. With `SLOTS` it bounds the cache to 256 KiB. */
const CACHED_BYTES_MAX = 64

/** The hash of the text that was last read into each slot, and the text once it was read twice in a row. */
const hashes: Int32Array = new Int32Array(SLOTS)
const cache: string[] = new Array<string>(SLOTS).fill('')

/**
 * Decodes `bytes[start, end)` as UTF-8; ill-formed text is `BYTES_INVALID`. Names that a protocol repeats (paths,
 * methods, exchanges) are cached, so that each is allocated and hashed only once.
 */
export function readText(bytes: Uint8Array, start: number, end: number): string {
  if (end - start > CACHED_BYTES_MAX) return decode(bytes, start, end)
  const hash = hashOf(bytes, start, end)
  // The low bits alone would depend on the low bits of the bytes only.
  const slot = (hash ^ (hash >>> 12) ^ (hash >>> 24)) & (SLOTS - 1)
  if (hashes[slot] !== hash) {
    hashes[slot] = hash
    return decode(bytes, start, end)
  }
  const known = cache[slot]!
  if (isSame(known, bytes, start, end)) return known
  const text = decode(bytes, start, end)
  // One unit for each byte means ASCII, which `isSame` assumes.
  if (text.length === end - start) cache[slot] = text
  return text
}

function decode(bytes: Uint8Array, start: number, end: number): string {
  try {
    return utf8.decode(bytes.subarray(start, end))
  } catch {
    throw bytesError('BYTES_INVALID', `text at byte ${start} is not UTF-8`)
  }
}

/** FNV-1a. */
function hashOf(bytes: Uint8Array, start: number, end: number): number {
  let hash = 0x811c9dc5 | 0
  for (let i = start; i < end; i++) hash = Math.imul(hash ^ bytes[i]!, 0x01000193)
  return hash
}

function isSame(text: string, bytes: Uint8Array, start: number, end: number): boolean {
  if (text.length !== end - start) return false
  for (let i = 0; i < text.length; i++) if (text.charCodeAt(i) !== bytes[start + i]) return false
  return true
}
