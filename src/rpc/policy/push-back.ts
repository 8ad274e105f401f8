import type { FenbuError } from '../../base/index.ts'
import { GovernanceRefusal } from '../../governance/index.ts'

/**
 * When to ask again a server that has too much to do and cannot say for how long, ms. Too small: whoever was refused
 * adds to the load; too large: calls miss a place that became free.
 */
export const OVERLOAD_RETRY_AFTER_MS = 100

const OVERLOADED: readonly string[] = ['RPC_OVERLOADED', 'GOVERNANCE_OVERLOADED', 'GOVERNANCE_BULKHEAD_FULL']

/** When trying again makes sense, as it crosses with a refusal of this side; an infinite time is -1: never. */
export function pushBackDetails(error: FenbuError): { readonly retryAfterMs: number } | undefined {
  const explicitMs = error instanceof GovernanceRefusal ? error.retryAfterMs : undefined
  const afterMs = explicitMs ?? (OVERLOADED.includes(error.code) ? OVERLOAD_RETRY_AFTER_MS : undefined)
  if (afterMs === undefined || error.outcome !== 'not-executed') return undefined
  return { retryAfterMs: Number.isFinite(afterMs) ? afterMs : -1 }
}
