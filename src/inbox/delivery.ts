import { runningSubscription } from '../mq/shared.ts'

/** The context of an idempotent handler that declares none. */
export interface IdempotentContext {
  readonly messageId: string | undefined
  /** The source of the message, such as a consumer group of Kafka. Default: the queue of the running handler of `fenbu/mq`. */
  readonly subscription?: string | undefined
  /** Rolls back the handler's transaction when it aborts. */
  readonly signal?: AbortSignal | undefined
}

/** A context of another library may have a `subscription` that is no name. */
export function subscriptionOf(context: object): string | undefined {
  const { subscription } = context as { readonly subscription?: unknown }
  return typeof subscription === 'string' ? subscription : runningSubscription()
}
