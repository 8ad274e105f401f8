import { isFenbuError } from '../../base/index.ts'
import { txError } from '../errors.ts'
import { runStep, stepIn } from './running-step.ts'

/**
 * Makes a guarded function the handler of messages that a step has sent with `{ headers: call.metadata }`. They may come
 * twice, and the one that cancels before the one that acts.
 *
 * ```ts
 * await reservations.consume(stepHandler(transactions.guarded(stock, reserve)))
 * ```
 */
export function stepHandler<Message>(
  guarded: (message: Message) => Promise<unknown>,
): (message: Message, context: { readonly headers: Readonly<Record<string, unknown>> }) => Promise<void> {
  return async (message, { headers }) => {
    const step = stepIn(headers)
    if (step === undefined)
      throw txError('TX_NO_STEP', 'a message names no step: send it with { headers: call.metadata }')
    try {
      await runStep(step, () => guarded(message))
    } catch (error) {
      // Nobody waits to hear that it was done or cancelled before, and the broker would bring it again.
      if (!isFenbuError(error, 'TX_STEP_OVER')) throw error
    }
  }
}
