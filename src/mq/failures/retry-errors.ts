import { invalidOption, shownError, TIMER_MS_MAX } from '../../platform/base/index.ts'

/** A handler's decision about the next attempt of its message. */
export interface RetryDecision {
  /** The handler's own error. */
  readonly error: unknown
  /** Delay before the next attempt, in ms; undefined if there must be none. */
  readonly delayMs: number | undefined
}

/** A registered symbol, so that another copy of the package recognises the decision. */
const DECISION = Symbol.for('fenbu.RetryDecision')
/** Number of `cause` links that are followed. They may form a cycle. */
const CAUSES_MAX = 16

/**
 * Wraps an error that no retry can cure. If a message handler throws the result, the message is dead-lettered at once, and
 * a requester gets the failure. A batch of several messages first runs again one by one, to find the ones that fail.
 *
 * ```ts
 * import { connect, nonRetryable } from 'fenbu/mq'
 *
 * const mq = connect('amqp://localhost')
 * await mq.queue<number>('refunds').consume((amount) => {
 *   if (amount <= 0) throw nonRetryable(new Error('the amount must be positive'))
 * })
 * ```
 */
export function nonRetryable(error: unknown): Error {
  return withDecision({ error, delayMs: undefined })
}

/**
 * Wraps an error whose retry should wait `delayMs`, instead of its entry in `retryDelaysMs`. The attempt counts as usual:
 * after the last one, or if the message would expire first, it is dead-lettered. A negative delay counts as 0. Throws
 * `OPTION_INVALID` for `NaN` and for more than 2^31 - 1 ms (24 days).
 */
export function retryAfter(delayMs: number, error: unknown): Error {
  if (typeof delayMs !== 'number' || !(delayMs <= TIMER_MS_MAX))
    throw invalidOption('retryAfter', 'delayMs', delayMs, `a number of at most ${TIMER_MS_MAX}`)
  return withDecision({ error, delayMs: Math.max(0, Math.ceil(delayMs)) })
}

/**
 * Finds the decision in a thrown value or among its causes, where a transaction or an ORM may have put it. The outermost
 * one applies. Never throws.
 */
export function retryDecisionOf(thrown: unknown): RetryDecision | undefined {
  try {
    let error = thrown as { readonly [DECISION]?: RetryDecision; readonly cause?: unknown } | undefined
    for (let depth = 0; error && depth <= CAUSES_MAX; depth++) {
      if (error[DECISION]) return error[DECISION]
      error = error.cause as typeof error
    }
  } catch {
    // A getter of the thrown value has failed.
  }
  return undefined
}

/** The error is wrapped and not changed: it may be frozen, shared between messages, or no object. */
function withDecision({ error, delayMs }: RetryDecision): Error {
  // A handler may override the decision of a function that it has called.
  const isWrapped = error instanceof Error && Object.hasOwn(error, DECISION)
  const cause = isWrapped ? error.cause : error
  const wrapper = new Error(shownError(cause), { cause })
  return Object.defineProperty(wrapper, DECISION, { value: { error: cause, delayMs } })
}
