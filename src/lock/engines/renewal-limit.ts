import type { EngineCallOptions } from '../../engines/index.ts'

/** A shorter limit would replace connections that are merely slow, in ms. */
const TIMEOUT_MS_MIN = 1_000
const TIMEOUT_MS_MAX = 5_000

/** Time limit of a renewal. It leaves time to replace a silent connection and to renew on the next, before the lease expires. */
export function renewalLimit(ttlMs: number): EngineCallOptions {
  return { timeoutMs: Math.min(Math.max(Math.ceil(ttlMs / 3), TIMEOUT_MS_MIN), TIMEOUT_MS_MAX) }
}
