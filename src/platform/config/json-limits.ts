// The limits on JSON in files and in requests of the management API (docs/operating/sizing.md).
import { limitForHeap } from '../host/internal.ts'

export const RAISE_HEAP = 'raise the heap with NODE_OPTIONS=--max-old-space-size=MiB'

/** Limit on the bytes of a JSON file: an eighth of the heap. */
export function jsonBytesMax(): number {
  return limitForHeap(Number.POSITIVE_INFINITY, 8)
}

/** Limit on the values of a JSON text, including its objects and arrays: one for each 256 bytes of the heap. */
export function jsonValuesMax(): number {
  return limitForHeap(Number.POSITIVE_INFINITY, 256)
}
