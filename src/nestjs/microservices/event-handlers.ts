import type { MessageHandler, RmqContext } from '@nestjs/microservices'
import { isObservable, lastValueFrom } from 'rxjs'
import { inSubscription, runningSubscription } from '../../mq/internal.ts'
import type { Cancellation } from './cancellation.ts'

/** For each event that has several handlers, the function that calls one and takes its result. */
const starters = new WeakMap<object, (call: () => Promise<unknown>) => void>()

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
    const start = starters.get(args.at(-1))
    // A request is answered with the joined results.
    return start ? start(() => next(...args)) : next(...args)
  }
  handler.next = separated
}

async function runSeveral(
  first: MessageHandler,
  data: unknown,
  context: RmqContext,
  cancellation: Cancellation,
): Promise<void> {
  const runs: Promise<unknown>[] = []
  const queue = runningSubscription()
  let started = 0
  const start = (call: () => Promise<unknown>): void => {
    // Each handler does its own work with the event, so an inbox must not take one for a repeat of another.
    const subscription = ++started === 1 ? queue : queue && `${queue} (handler ${started})`
    const run = Promise.resolve(inSubscription(subscription, () => completionOf(call(), cancellation)))
    // It may fail before it is awaited.
    run.catch(() => undefined)
    runs.push(run)
  }
  starters.set(context, start)
  start(() => first(data, context))

  // The list may grow meanwhile, because a request-scoped handler starts its successor only once it has an instance.
  for (const run of runs) await run.catch(() => undefined)
  await Promise.all(runs)
}

/** Nest's exception filter turns a thrown error into an Observable that fails. */
async function completionOf(returned: Promise<unknown>, cancellation: Cancellation): Promise<void> {
  const result = await returned
  if (isObservable(result)) await lastValueFrom(cancellation.applyTo(result), { defaultValue: undefined })
}
