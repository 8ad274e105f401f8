import {
  ISSUES_MAX,
  type Issue,
  type SchemaResult,
  type StandardSchema,
} from '../../../platform/base/index.ts'
import { defineError, type ErrorDefinition } from './error-definition.ts'

/** The data of an `InputInvalid` error. */
export interface InputIssues {
  /** At most 16. */
  readonly issues: readonly Issue[]
}

const issuesSchema: StandardSchema<InputIssues> = {
  '~standard': { version: 1, vendor: 'fenbu', validate: readIssues },
}

/**
 * The error for arguments that do not match the method's schemas. The method did not run. Proxies of defined services
 * receive this type; other callers receive `RPC_INPUT_INVALID` with the same data in `details`.
 */
export const InputInvalid: ErrorDefinition<'RPC_INPUT_INVALID', InputIssues> = defineError(
  'RPC_INPUT_INVALID',
  {
    outcome: 'not-executed',
    data: issuesSchema,
  },
)

/** Validates issues received from a provider, which is untrusted. */
function readIssues(value: unknown): SchemaResult<InputIssues> {
  const issues: unknown = (value as { readonly issues?: unknown } | null | undefined)?.issues
  if (!Array.isArray(issues) || issues.length > ISSUES_MAX || !issues.every(isIssue))
    return { issues: [{ message: 'not a list of issues' }] }
  return { value: { issues } }
}

function isIssue(value: unknown): value is Issue {
  if (typeof value !== 'object' || value === null) return false
  const { path, message } = value as { readonly path?: unknown; readonly message?: unknown }
  const steps: readonly unknown[] = Array.isArray(path) ? path : [undefined]
  return typeof message === 'string' && steps.every((step) => ['string', 'number'].includes(typeof step))
}
