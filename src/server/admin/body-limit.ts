import { jsonBytesMax, RAISE_HEAP } from '../../platform/config/internal.ts'

/** Limit on a request body with any heap. It holds a message of 16 MiB in base64, or about 200,000 entries of definitions. */
export const BODY_BYTES_MAX: number = 32 * 2 ** 20

/** The limit on a request body in this process, and its description for an error. */
export function bodyLimit(): { readonly bytes: number; readonly text: string } {
  const bytes = jsonBytesMax(BODY_BYTES_MAX)
  return { bytes, text: `the limit of ${bytes} bytes${bytes < BODY_BYTES_MAX ? `; ${RAISE_HEAP}` : ''}` }
}
