import type { MessageHandler, RmqContext } from '@nestjs/microservices'
import { isObservable, lastValueFrom } from 'rxjs'
import type { Cancellation } from './cancellation.ts'

/** For each event that has several handlers, the function that takes the result of one. */
const collectors = new WeakMap<object, (returned: Promise<unknown>) => void>()

/** Settles when all handlers of an event and their Observables have ended. Rejects with the error of one that failed. */
export function runEventHandlers(
  first: MessageHandler,
  data: unknown,
  context: RmqContext,
  cancellation: Cancellation,
): Promise<void> {
  return first.next
    ? runSeveral(first, data, context, cancellation)
    : completionOf(first(data, context), cancellation)
}

/**
 * Makes the handlers of one pattern report to `runEventHandlers` separately. Nest 10 joins them with `forkJoin`, which ends as
 * soon as one fails or is empty, so the event would be settled while another still runs. Each handler still starts its successor,
 * which gives them one request scope.
 */
export function separateResults(handler: MessageHandler): void {
  const { next } = handler
  if (next === undefined) return
  separateResults(next)

  const separated: MessageHandler = async (...args) => {
    const result = next(...args)
    const collect = collectors.get(args.at(-1))
    // A request is answered with the joined results.
    return collect ? collect(result) : result
  }
  handler.next = separated
}

async function runSeveral(
  first: MessageHandler,
  data: unknown,
  context: RmqContext,
  cancellation: Cancellation,
): Promise<void> {
  const runs: Promise<void>[] = []
  const collect = (returned: Promise<unknown>): void => {
    const run = completionOf(returned, cancellation)
    // It may fail before it is awaited.
    run.catch(() => undefined)
    runs.push(run)
  }
  collectors.set(context, collect)
  collect(first(data, context))

  // The list may grow meanwhile, because a request-scoped handler starts its successor only once it has an instance.
  for (const run of runs) await run.catch(() => undefined)
  await Promise.all(runs)
}

/** Nest's exception filter turns a thrown error into an Observable that fails. */
async function completionOf(returned: Promise<unknown>, cancellation: Cancellation): Promise<void> {
  const result = await returned
  if (isObservable(result)) await lastValueFrom(cancellation.applyTo(result), { defaultValue: undefined })
}
