import { describeError, isFenbuError } from '../../platform/base/index.ts'
import { nestAnswerOf } from '../../platform/frameworks/index.ts'
import { dataOf, storedErrorOf } from '../values.ts'

/** The areas of fenbu's own error codes. A remote error of `defineError` differs from those only in its code. */
const OWN_CODE =
  /^(?:APP|BYTES|CLI|CLUSTER|COMMIT|CONSENSUS|CONSOLE|COORDINATION|DAL|DUBBO|ENGINE|FILE|GOVERNANCE|HOST|ID|INSPECT|KV|LOCK|MQ|OPTION|REGISTRY|RPC|SERVER|SESSION|STORAGE|TX|WORKFLOW)_/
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
  return isFenbuError(error) && ('definition' in error || !OWN_CODE.test(error.code))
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
