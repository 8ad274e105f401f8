import { propertyOf } from '../../../platform/base/index.ts'

/**
 * A longer push-back means "do not retry". With a small bound, one instance's hourly limit would also stop retries on
 * the others.
 */
export const PUSH_BACK_MS_MAX: number = 24 * 60 * 60 * 1000

/**
 * Reads the push-back of an error (gRPC proposal A6): a delay in ms, infinite for "do not retry", or undefined if there
 * is none. The value comes from a peer; a negative or excessive one means "do not retry".
 */
export function pushBackMs(error: unknown): number | undefined {
  const retryAfterMs = propertyOf(error, 'retryAfterMs')
  if (typeof retryAfterMs !== 'number') return undefined
  return retryAfterMs >= 0 && retryAfterMs <= PUSH_BACK_MS_MAX ? retryAfterMs : Number.POSITIVE_INFINITY
}
