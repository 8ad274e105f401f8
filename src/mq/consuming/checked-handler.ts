import { checkFunction } from '../../platform/base/index.ts'
import { warningOfObservables } from '../../platform/telemetry/index.ts'

/** Validates the handler of a consumer, and makes it cause a warning if it returns an Observable. Throws `OPTION_INVALID`. */
export function checkedHandler<Body, Context>(
  where: string,
  handler: (body: Body, context: Context) => unknown,
): (body: Body, context: Context) => unknown {
  checkFunction(where, 'handler', handler)
  // The delivery, which is passed as a third argument, is internal.
  return warningOfObservables(`the handler of ${where}`, (body: Body, context: Context) =>
    handler(body, context),
  )
}
