import { describeError, isFenbuError } from '../../platform/base/index.ts'
import { isOwnCode } from '../../platform/base/internal.ts'
import { nestAnswerOf } from '../../platform/frameworks/index.ts'
import { dataOf, storedErrorOf } from '../values.ts'

/** Request Timeout and Too Many Requests ask for a retry. */
const RETRIED_STATUSES: readonly unknown[] = [408, 429]

/** True for an error that is the application's answer, such as "out of stock", which a retry would not change. */
export function isAnswer(error: unknown): boolean {
  // A stored exception of NestJS has this code too, but keeps its own name.
  if (nestAnswerOf(error) || Object(error).code === 'RPC_HTTP_EXCEPTION') {
    // An `RpcException` may name a status from 500 on.
    const { status } = Object(dataOf(error))
    return !(status >= 500 || RETRIED_STATUSES.includes(status))
  }
  // A remote error of `defineError` differs from fenbu's own only in its code.
  return isFenbuError(error) && ('definition' in error || !isOwnCode(error.code))
}

/** Returns a thrown value, or an error with its description if one of the getters that the worker reads throws. */
export function readableErrorOf(thrown: unknown): unknown {
  try {
    isAnswer(thrown)
    storedErrorOf(thrown)
    return thrown
  } catch {
    return new Error(describeError(thrown))
  }
}
