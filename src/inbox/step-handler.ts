import { sentBodyOf } from '../mq/shared.ts'
import { isFenbuError } from '../platform/base/index.ts'
import { runStep, signalOf, stepIn } from '../platform/step/index.ts'
import { txError } from '../sql/internal.ts'
import { digestOf } from './barrier.ts'
import { subscriptionOf } from './delivery.ts'

/**
 * Turns a guarded function into a handler for messages that a step has sent with `{ headers: call.metadata }`. Such
 * messages may be duplicated, and the compensation may arrive before the action. A second message of the same operation
 * fails with `TX_STEP_TWICE` if it has another body, or comes through another subscription or URL.
 *
 * ```ts
 * await reservations.consume(stepHandler(transactions.guarded(stock, reserve)))
 * ```
 */
export function stepHandler<Message>(
  guarded: (message: Message) => Promise<unknown>,
): (message: Message, context: { readonly headers: Readonly<Record<string, unknown>> }) => Promise<void> {
  return async (message, context) => {
    const step = stepIn(context.headers)
    if (step === undefined)
      throw txError('TX_NO_STEP', 'a message names no step: send it with { headers: call.metadata }')

    // The context may be an HTTP request. Fastify aborts the signal of one as soon as its body has been read.
    const signal = 'messageId' in context ? signalOf(context) : undefined
    // Express changes `url` within a router.
    const { url, originalUrl = url } = context as { readonly url?: unknown; readonly originalUrl?: unknown }
    const body = sentBodyOf(message)
    const digest = digestOf(typeof originalUrl === 'string' ? [originalUrl, body] : body)
    const origin = { subscription: subscriptionOf(context), digest }
    try {
      await runStep({ ...step, origin, attempt: { signal } }, () => guarded(message))
    } catch (error) {
      // A duplicate or late action is acknowledged: no caller waits for the error, and the broker would redeliver it.
      if (!isFenbuError(error, 'TX_STEP_OVER')) throw error
    }
  }
}
