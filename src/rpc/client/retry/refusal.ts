import { GovernanceRefusal, type GovernanceRefusalCode } from '../../../governance/index.ts'
import { pushBackMs } from '../../../governance/internal.ts'
import { type FenbuError, isFenbuError } from '../../../platform/base/index.ts'
import { RemoteError } from '../../core/index.ts'

const CODES: readonly string[] = [
  'GOVERNANCE_LIMITED',
  'GOVERNANCE_BREAKER_OPEN',
  'GOVERNANCE_BULKHEAD_FULL',
  'GOVERNANCE_OVERLOADED',
] satisfies readonly GovernanceRefusalCode[]

/** Returns the retry-after period of a provider's rejection, in ms, or undefined if it has none. */
export function pushBackOf(error: FenbuError): number | undefined {
  return error instanceof RemoteError ? pushBackMs(error.details) : undefined
}

/** Converts a rejection by the provider's governance into a `GovernanceRefusal`, like a local one. */
export function refusalOf(error: FenbuError): FenbuError {
  if (!isFenbuError(error) || !CODES.includes(error.code)) return error
  return new GovernanceRefusal(error.code as GovernanceRefusalCode, error.message, pushBackOf(error))
}
