// Recognises a repeated start or signal, although a schema may give another output each time.
import { createHash } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { isPlainObject } from './contract.ts'
import type { SentValue } from './core/index.ts'
import { decode, encode, encodeResult, isEqual } from './values.ts'

const DIGEST_BYTES = 16

/** The digest of the caller's value. Undefined if the schema has left it as it was, or if it is not plain data. */
export function givenDigestOf(given: unknown, output: unknown): string | undefined {
  if (isDeepStrictEqual(given, output)) return undefined
  const encoded = encodeResult('the given value', given)
  if (typeof encoded !== 'string') return undefined

  // The encoding drops the private state of an instance, so two different ones would have the same digest.
  const plain = decode(encoded)
  return isDeepStrictEqual(plain, given) ? digestOf(plain) : undefined
}

/** True if the stored values are equal, or the values that the callers have given. */
export function isSameValue(a: SentValue, b: SentValue): boolean {
  if (isEqual(a.value, b.value)) return true
  if (a.digest === undefined && b.digest === undefined) return false
  return (a.digest ?? digestOf(decode(a.value))) === (b.digest ?? digestOf(decode(b.value)))
}

function digestOf(value: unknown): string {
  const hash = createHash('sha256').update(encode('the given value', withSortedKeys(value)))
  return hash.digest().toString('base64url', 0, DIGEST_BYTES)
}

function withSortedKeys(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withSortedKeys)
  if (!isPlainObject(value)) return value
  const entries = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1))
  return Object.fromEntries(entries.map(([key, item]) => [key, withSortedKeys(item)]))
}
