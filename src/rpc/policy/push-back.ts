import { GovernanceRefusal } from '../../governance/index.ts'
import type { FenbuError } from '../../platform/base/index.ts'

/**
 * Retry-after period of an overloaded server that has no better estimate, in ms. If it is too short, rejected calls add
 * to the load; if too long, free capacity goes unused.
 */
export const OVERLOAD_RETRY_AFTER_MS = 100

const OVERLOADED: readonly string[] = ['RPC_OVERLOADED', 'GOVERNANCE_OVERLOADED', 'GOVERNANCE_BULKHEAD_FULL']

/** Returns the error details that carry a rejection's retry-after period. -1 means "never retry". */
export function pushBackDetails(error: FenbuError): { readonly retryAfterMs: number } | undefined {
  const explicitMs = error instanceof GovernanceRefusal ? error.retryAfterMs : undefined
  const afterMs = explicitMs ?? (OVERLOADED.includes(error.code) ? OVERLOAD_RETRY_AFTER_MS : undefined)
  if (afterMs === undefined || error.outcome !== 'not-executed') return undefined
  return { retryAfterMs: Number.isFinite(afterMs) ? afterMs : -1 }
}
