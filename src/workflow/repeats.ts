// Recognises a repeated start or signal, although a schema may give another output each time.
import { createHash } from 'node:crypto'
import { isDate, isUint8Array } from 'node:util/types'
import type { SentValue } from './core/index.ts'
import { encode, encodeResult, isEqual } from './values.ts'

const DIGEST_BYTES = 16

/** The digest of a caller's value, unless that is not plain data. Take it before the first `await`, after which the caller may change the value. */
export function digestOf(given: unknown): string | undefined {
  if (typeof encodeResult('the given value', given) !== 'string' || !isPlainData(given)) return undefined
  const hash = createHash('sha256').update(encode('the given value', withSortedKeys(given)))
  return hash.digest().toString('base64url', 0, DIGEST_BYTES)
}

/** True if the stored values are equal, or the values that the callers have given. */
export function isSameValue(a: SentValue, b: SentValue): boolean {
  return isEqual(a.value, b.value) || (a.digest !== undefined && a.digest === b.digest)
}

/** The encoding drops the private state of an instance, so two different ones would have the same digest. */
function isPlainData(value: unknown): boolean {
  if (typeof value !== 'object' || value === null || isDate(value) || isUint8Array(value)) return true
  return (Array.isArray(value) || isLiteral(value)) && Object.values(value).every(isPlainData)
}

function withSortedKeys(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withSortedKeys)
  if (typeof value !== 'object' || value === null || !isLiteral(value)) return value
  const entries = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1))
  return Object.fromEntries(entries.map(([key, item]) => [key, withSortedKeys(item)]))
}

/** A test in Jest has its own `Object.prototype`. */
function isLiteral(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value)
  return prototype === null || Object.getPrototypeOf(prototype) === null
}
