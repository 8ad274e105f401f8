import type { SchemaIssue, SchemaResult, StandardSchema } from '../../../base/index.ts'
import { defineError, type ErrorDefinition } from './error-definition.ts'

/** Issues that one refusal lists. */
export const ISSUES_MAX = 16

/** Steps of a path. */
const PATH_LENGTH_MAX = 16

/** Characters of a message and of a step. */
const ISSUE_TEXT_CHARS_MAX = 200

/** What is wrong at one place. */
export interface Issue {
  /** From the outermost value: the place of the argument, then keys. */
  readonly path: readonly (string | number)[]
  readonly message: string
}

/** Why the arguments of a call were refused. */
export interface InputIssues {
  /** At most 16. */
  readonly issues: readonly Issue[]
}

const issuesSchema: StandardSchema<InputIssues> = {
  '~standard': { version: 1, vendor: 'fenbu', validate: readIssues },
}

/**
 * The arguments of a call do not fit the schemas of its method, which did not run. Services by definition know it;
 * others get it as `RPC_INPUT_INVALID` with the same `details`.
 */
export const InputInvalid: ErrorDefinition<'RPC_INPUT_INVALID', InputIssues> = defineError(
  'RPC_INPUT_INVALID',
  {
    outcome: 'not-executed',
    data: issuesSchema,
  },
)

/** An issue of a library within bounds. A symbol of a path is not for the wire. */
export function boundedIssue({ message, path = [] }: SchemaIssue, before: readonly number[] = []): Issue {
  const steps = path.map((step) => (typeof step === 'object' ? step.key : step)).map(boundedStep)
  return {
    path: [...before, ...steps].slice(0, PATH_LENGTH_MAX),
    message: String(message).slice(0, ISSUE_TEXT_CHARS_MAX),
  }
}

/** `[0].items[3].name: Expected string`. */
export function issueText({ path, message }: Issue): string {
  const place = path.map((step) => (typeof step === 'number' ? `[${step}]` : `.${step}`)).join('')
  return place === '' ? message : `${place}: ${message}`
}

function boundedStep(key: PropertyKey): string | number {
  return typeof key === 'number' ? key : String(key).slice(0, ISSUE_TEXT_CHARS_MAX)
}

/** From a provider that may say anything. */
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
