/**
 * A schema of any library that implements Standard Schema version 1 (https://standardschema.dev), such as zod, valibot
 * or ArkType. fenbu declares the parts that it uses, so that it depends on none of those libraries.
 */
export interface StandardSchema<Input = unknown, Output = Input> {
  readonly '~standard': {
    readonly version: 1
    readonly vendor: string
    readonly validate: (value: unknown) => SchemaResult<Output> | Promise<SchemaResult<Output>>
    /** Carries the types; absent at run time. */
    readonly types?: { readonly input: Input; readonly output: Output } | undefined
  }
}

/** The parsed value, or the validation issues. */
export type SchemaResult<Output> =
  | { readonly value: Output; readonly issues?: undefined }
  | { readonly issues: readonly SchemaIssue[] }

/** One validation issue, as the schema's library words it. */
export interface SchemaIssue {
  readonly message: string
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined
}

/** Input type of a schema. */
export type InputOf<Schema extends StandardSchema> = NonNullable<Schema['~standard']['types']>['input']

/** Output type of a schema. */
export type OutputOf<Schema extends StandardSchema> = NonNullable<Schema['~standard']['types']>['output']

export function isStandardSchema(value: unknown): value is StandardSchema {
  if ((typeof value !== 'object' || value === null) && typeof value !== 'function') return false
  const standard: unknown = (value as { readonly '~standard'?: unknown })['~standard']
  if (typeof standard !== 'object' || standard === null) return false
  const { version, validate } = standard as { readonly version?: unknown; readonly validate?: unknown }
  return version === 1 && typeof validate === 'function'
}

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
