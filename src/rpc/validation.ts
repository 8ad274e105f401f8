import {
  boundedIssue,
  CallbackSchema,
  ISSUES_MAX,
  type Issue,
  type SchemaIssue,
  type SchemaResult,
  type StandardSchema,
} from './core/index.ts'

/** A value that fits, as its schema made it, or why it does not. */
export type Validation<Value> =
  | { readonly value: Value; readonly issues?: undefined }
  | { readonly issues: readonly Issue[] }

type Eventual<Value> = Value | Promise<Value>

/** Carries on with a value at once if it is there, so that schemas that do not wait cost no turn. */
export function andThen<From, To>(value: Eventual<From>, next: (value: From) => Eventual<To>): Eventual<To> {
  return isPromise(value) ? Promise.resolve(value).then(next) : next(value)
}

/** A promise of any make: taken for a result, it would be one without issues. */
function isPromise<Value>(value: Eventual<Value>): value is Promise<Value> {
  return (
    typeof value === 'object' && value !== null && typeof (value as { then?: unknown }).then === 'function'
  )
}

/** Throws, or rejects with, what the schema does. */
export function validate(schema: StandardSchema, value: unknown): Eventual<Validation<unknown>> {
  return andThen(schema['~standard'].validate(value), (result) =>
    result.issues === undefined ? result : { issues: bounded(result.issues) },
  )
}

/** One schema after the other, so that no promise is left behind when one of them throws. */
export function validateArguments(
  schemas: readonly StandardSchema[],
  args: readonly unknown[],
): Eventual<Validation<readonly unknown[]>> {
  const values: unknown[] = []
  const issues: Issue[] = []
  const take = (at: number, result: SchemaResult<unknown>): void => {
    if (result.issues === undefined) values.push(result.value)
    else issues.push(...bounded(result.issues, [at]))
  }
  const from = (start: number): Eventual<Validation<readonly unknown[]>> => {
    for (let at = start; at < schemas.length; at++) {
      const result = undeclared(schemas[at]!, args[at]) ?? schemas[at]!['~standard'].validate(args[at])
      if (isPromise(result))
        return andThen(result, (settled) => {
          take(at, settled)
          return from(at + 1)
        })
      take(at, result)
    }
    if (args.length > schemas.length) issues.push(tooMany(schemas.length))
    return issues.length === 0 ? { value: values } : { issues: issues.slice(0, ISSUES_MAX) }
  }
  return from(0)
}

/** A schema that takes anything would let a function pass, and nobody would check what goes through that. */
function undeclared(schema: StandardSchema, argument: unknown): SchemaResult<unknown> | undefined {
  if (typeof argument !== 'function' || schema instanceof CallbackSchema) return undefined
  return { issues: [{ message: 'A function, which the definition does not declare by callback()' }] }
}

function tooMany(count: number): Issue {
  return { path: [count], message: `Takes at most ${count} argument${count === 1 ? '' : 's'}` }
}

/** A refusal without a reason is one all the same. */
function bounded(issues: readonly SchemaIssue[], before: readonly number[] = []): Issue[] {
  const given = issues.length === 0 ? [{ message: 'Refused' }] : issues.slice(0, ISSUES_MAX)
  return given.map((issue) => boundedIssue(issue, before))
}
