import { type FenbuError, isFenbuError } from '../../../base/index.ts'
import { GovernanceRefusal, type GovernanceRefusalCode } from '../../../governance/index.ts'
import { pushBackMs } from '../../../governance/internal.ts'
import { RemoteError } from '../../core/index.ts'

const CODES: readonly string[] = [
  'GOVERNANCE_LIMITED',
  'GOVERNANCE_BREAKER_OPEN',
  'GOVERNANCE_BULKHEAD_FULL',
  'GOVERNANCE_OVERLOADED',
] satisfies readonly GovernanceRefusalCode[]

/** What a provider's refusal says about trying there again; undefined if it says nothing. */
export function pushBackOf(error: FenbuError): number | undefined {
  return error instanceof RemoteError ? pushBackMs(error.details) : undefined
}

/** A refusal of the provider's governance, as one of our own would be. */
export function refusalOf(error: FenbuError): FenbuError {
  if (!isFenbuError(error) || !CODES.includes(error.code)) return error
  return new GovernanceRefusal(error.code as GovernanceRefusalCode, error.message, pushBackOf(error))
}
