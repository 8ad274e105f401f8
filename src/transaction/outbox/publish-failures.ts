import type { TransactionWorld } from '../world.ts'
import type { EventTopic } from './event-topic.ts'

/** Time for which a failure is reported without a new attempt, in ms, in addition to two poll intervals. */
const REPORT_MS = 10_000

/**
 * The last event that could not be published. The relay reports only its last batch, so the events that follow one that
 * the broker keeps refusing would hide it.
 */
export class PublishFailures {
  readonly #clock: TransactionWorld['clock']
  readonly #reportMs: number
  #last: { readonly messageId: string; readonly error: unknown; readonly atMs: number } | undefined

  constructor(clock: TransactionWorld['clock'], pollMs: number) {
    this.#clock = clock
    this.#reportMs = REPORT_MS + 2 * pollMs
  }

  /** The error, until that event is published. It also expires, because another relay may have taken the event. */
  get current(): unknown {
    const last = this.#last
    return last && this.#clock.monotonicMs() - last.atMs < this.#reportMs ? last.error : undefined
  }

  /** Returns topics that record their failures here. */
  observe(topics: ReadonlyMap<string, EventTopic>): ReadonlyMap<string, EventTopic> {
    const observed = (topic: EventTopic): EventTopic => ({
      name: topic.name,
      ordered: topic.ordered ?? false,
      publish: async (event, options) => {
        const { messageId } = options
        try {
          await topic.publish(event, options)
        } catch (error) {
          this.#last = { messageId, error, atMs: this.#clock.monotonicMs() }
          throw error
        }
        if (this.#last?.messageId === messageId) this.#last = undefined
      },
    })
    return new Map([...topics].map(([name, topic]) => [name, observed(topic)]))
  }
}
