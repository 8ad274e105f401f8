import type { Outcome } from '../../../platform/base/index.ts'
import { quotingIssues } from '../../../platform/base/index.ts'
import { type CallbackSchema, issueText, rpcError } from '../../core/index.ts'
import { andThen, type Validation, validate, validateArguments } from '../../validation.ts'

export type CallerFunction = (...args: readonly unknown[]) => Promise<unknown>

/**
 * Wraps a callback stub to validate its arguments and result. With synchronous schemas the stub is called
 * synchronously, so that the callback is sent before the result of a handler that does not await it.
 */
export function checkedFunction(
  call: CallerFunction,
  { input, output }: CallbackSchema,
  name: string,
): CallerFunction {
  const answer = async (args: readonly unknown[]): Promise<unknown> => {
    const returned = await call(...args)
    return output && fitting(await validate(output, returned), `${name} returned`, 'executed')
  }
  return (...args) => {
    const promise = new Promise<unknown>((resolve) =>
      resolve(
        andThen(validateArguments(input, args), (given) =>
          answer(fitting(given, `${name} was given`, 'not-executed')),
        ),
      ),
    )
    // A handler need not await a callback. An unhandled rejection must not crash the process.
    promise.catch(() => {})
    return promise
  }
}

/** Throws `RPC_CALLBACK_INVALID`. The issues may quote the value, so they go into the cause, which is not sent. */
function fitting<Value>(validation: Validation<Value>, what: string, outcome: Outcome): Value {
  if (validation.issues === undefined) return validation.value
  const cause = quotingIssues(new Error(validation.issues.map(issueText).join('; ')), validation.issues)
  throw rpcError('RPC_CALLBACK_INVALID', `${what} a value that does not match its schema`, { outcome, cause })
}
