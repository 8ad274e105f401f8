import { isThenable } from '../platform/base/index.ts'
import {
  boundedIssue,
  CallbackSchema,
  ISSUES_MAX,
  type Issue,
  type SchemaIssue,
  type SchemaResult,
  type StandardSchema,
} from './core/index.ts'

/** The result of validation: the schema's output value, or the issues. */
export type Validation<Value> =
  | { readonly value: Value; readonly issues?: undefined }
  | { readonly issues: readonly Issue[] }

type Eventual<Value> = Value | Promise<Value>

/** Like `then`, but synchronous for a plain value, so that synchronous schemas cost no microtask. */
export function andThen<From, To>(value: Eventual<From>, next: (value: From) => Eventual<To>): Eventual<To> {
  return isPromise(value) ? Promise.resolve(value).then(next) : next(value)
}

/** Detects any thenable. Mistaken for a result, it would count as one without issues. */
function isPromise<Value>(value: Eventual<Value>): value is Promise<Value> {
  return isThenable(value)
}

/** Validates a value. Errors that the schema throws propagate. */
export function validate(schema: StandardSchema, value: unknown): Eventual<Validation<unknown>> {
  return andThen(schema['~standard'].validate(value), (result) =>
    result.issues === undefined ? result : { issues: bounded(result.issues) },
  )
}

/** Validates the arguments sequentially, so that no promise is left unhandled if a schema throws. */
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

/**
 * Rejects an undeclared function. A permissive schema would accept it, and its arguments and result would go
 * unvalidated.
 */
function undeclared(schema: StandardSchema, argument: unknown): SchemaResult<unknown> | undefined {
  if (typeof argument !== 'function' || schema instanceof CallbackSchema) return undefined
  return { issues: [{ message: 'A function, which the definition does not declare by callback()' }] }
}

function tooMany(count: number): Issue {
  return { path: [count], message: `Takes at most ${count} argument${count === 1 ? '' : 's'}` }
}

/** Truncates the issues. An empty list still means failure. */
function bounded(issues: readonly SchemaIssue[], before: readonly number[] = []): Issue[] {
  const given = issues.length === 0 ? [{ message: 'Refused' }] : issues.slice(0, ISSUES_MAX)
  return given.map((issue) => boundedIssue(issue, before))
}
