import { checkFunction } from '../../platform/base/index.ts'
import { warningOfObservables } from '../../platform/telemetry/index.ts'

/** Validates the handler of a consumer, and makes it cause a warning if it returns an Observable. Throws `OPTION_INVALID`. */
export function checkedHandler<Args extends readonly unknown[], Result>(
  where: string,
  handler: (...args: Args) => Result,
): (...args: Args) => Result {
  checkFunction(where, 'handler', handler)
  return warningOfObservables(`the handler of ${where}`, handler)
}
