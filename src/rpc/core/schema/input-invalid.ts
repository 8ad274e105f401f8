import type { SchemaIssue, SchemaResult, StandardSchema } from '../../../platform/base/index.ts'
import { defineError, type ErrorDefinition } from './error-definition.ts'

/** Maximum number of issues in one error. */
export const ISSUES_MAX = 16

/** Maximum number of segments in a path. */
const PATH_LENGTH_MAX = 16

/** Maximum length of a message or a path segment. */
const ISSUE_TEXT_CHARS_MAX = 200

/** One validation issue. */
export interface Issue {
  /** Path to the invalid value: the argument index, then keys. */
  readonly path: readonly (string | number)[]
  readonly message: string
}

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

/** Truncates a schema library's issue to the limits, and converts symbols in its path to strings. */
export function boundedIssue({ message, path = [] }: SchemaIssue, before: readonly number[] = []): Issue {
  const steps = path.map((step) => (typeof step === 'object' ? step.key : step)).map(boundedStep)
  return {
    path: [...before, ...steps].slice(0, PATH_LENGTH_MAX),
    message: String(message).slice(0, ISSUE_TEXT_CHARS_MAX),
  }
}

/** Formats an issue, such as `[0].items[3].name: Expected string`. */
export function issueText({ path, message }: Issue): string {
  const place = path.map((step) => (typeof step === 'number' ? `[${step}]` : `.${step}`)).join('')
  return place === '' ? message : `${place}: ${message}`
}

function boundedStep(key: PropertyKey): string | number {
  return typeof key === 'number' ? key : String(key).slice(0, ISSUE_TEXT_CHARS_MAX)
}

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
