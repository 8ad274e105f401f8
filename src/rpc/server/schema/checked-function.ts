import type { Outcome } from '../../../base/index.ts'
import { type CallbackSchema, issueText, rpcError } from '../../core/index.ts'
import { andThen, type Validation, validate, validateArguments } from '../../validation.ts'

export type CallerFunction = (...args: readonly unknown[]) => Promise<unknown>

/**
 * A function of the caller between its schemas: neither side gets from the other what does not fit. Where the schemas do
 * not wait it is called at once, so that callbacks leave before the answer of a handler that does not wait for them.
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
    // A handler that does not wait for it need not hear that it failed, and must not end the process by that.
    promise.catch(() => {})
    return promise
  }
}

/** Throws `RPC_CALLBACK_INVALID`; the issues may quote the value, and stay in this process. */
function fitting<Value>(validation: Validation<Value>, what: string, outcome: Outcome): Value {
  if (validation.issues === undefined) return validation.value
  const cause = new Error(validation.issues.map(issueText).join('; '))
  throw rpcError('RPC_CALLBACK_INVALID', `${what} what does not fit its schema`, { outcome, cause })
}
