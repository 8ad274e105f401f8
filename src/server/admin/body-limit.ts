import { RAISE_HEAP } from '../../platform/config/internal.ts'
import { limitForHeap } from '../../platform/host/index.ts'

/** Limit on a request body with any heap. It holds a message of 16 MiB in base64, or about 200,000 entries of definitions. */
export const BODY_BYTES_MAX: number = 32 * 2 ** 20

/**
 * The heap that each byte of a body needs. An import is in memory beside the objects that it creates, and the server's
 * options keep a second copy of the definitions of its start.
 */
const HEAP_BYTES_PER_BYTE = { request: 8, import: 16, start: 32 } as const

/** The limit on a body in this process, and its description for an error. */
export function bodyLimit(kind: keyof typeof HEAP_BYTES_PER_BYTE): {
  readonly bytes: number
  readonly text: string
} {
  const bytes = limitForHeap(BODY_BYTES_MAX, HEAP_BYTES_PER_BYTE[kind])
  return { bytes, text: `the limit of ${bytes} bytes${bytes < BODY_BYTES_MAX ? `; ${RAISE_HEAP}` : ''}` }
}
