import { setMaxListeners } from 'node:events'
import { IS_VALIDATED } from '../../mq/shared.ts'
import { isFenbuError, optionError, shown } from '../../platform/base/index.ts'
import type { TransactionWorld } from '../../sql/internal.ts'
import type { RoutedTopic } from '../destinations/destination.ts'
import { topicCheckOf } from '../destinations/event-topic.ts'
import type { LeasedEvent } from '../store/stored-event.ts'
import type { EventTraces } from '../writing/event-traces.ts'
import type { FailedEvents } from './failed-events.ts'

/** Timeout of one publish, in ms. It leaves time for the statements of a batch before the batch's deadline. */
const SEND_MS = 20_000

const ABANDONED = new Error('the relay was closed before the broker had confirmed the event')

/** Hands stored events to their topics, and reports the results to `FailedEvents`. */
export class EventPublisher {
  readonly #topics: ReadonlyMap<string, RoutedTopic>
  readonly #failures: FailedEvents
  readonly #traces: EventTraces | undefined
  readonly #clock: TransactionWorld['clock']
  /** By message id: the function that rejects the latest publish, while that is pending. */
  readonly #pending = new Map<string, (error: Error) => void>()
  /** Withdraws the pending publishes from the topics of `fenbu/mq`, whose client would wait for them when it closes. */
  readonly #abandoned = new AbortController()

  constructor(
    topics: ReadonlyMap<string, RoutedTopic>,
    failures: FailedEvents,
    traces: EventTraces | undefined,
    clock: TransactionWorld['clock'],
  ) {
    this.#topics = topics
    this.#failures = failures
    this.#traces = traces
    this.#clock = clock
    setMaxListeners(0, this.#abandoned.signal)
  }

  /** Resolves when the broker has confirmed the event. */
  async publish(event: LeasedEvent, mayBeDuplicate: boolean): Promise<void> {
    const id = event.messageId
    const startedMs = this.#clock.monotonicMs()
    try {
      this.#abandoned.signal.throwIfAborted()
      await new Promise<void>((resolve, reject) => {
        this.#pending.set(id, reject)
        Promise.resolve(this.#send(event, mayBeDuplicate)).then(resolve, reject)
      })
      this.#failures.published(event)
    } catch (cause) {
      // For the relay, an undefined error means that there is no problem.
      const error = withRemedy(
        cause ?? new Error(`publish of ${shown(event.topic)} has failed with ${cause}`),
        event,
      )
      if (cause === ABANDONED) this.#failures.abandoned(event)
      else this.#failures.failed(event, error, startedMs)
      throw error
    } finally {
      this.#pending.delete(id)
    }
  }

  /** Names the party that confirms the events of a topic, for a message. */
  destinationOf(name: string): string {
    const topic = this.#topics.get(name)?.topic
    return topic && topicCheckOf(topic) ? 'the broker' : `the destination of ${shown(name)}`
  }

  /** Rejects all pending and later publishes, so that the relay returns their leases. The broker may still get the pending ones. */
  abandon(): void {
    this.#abandoned.abort(ABANDONED)
    for (const reject of this.#pending.values()) reject(ABANDONED)
  }

  #send(event: LeasedEvent, mayBeDuplicate: boolean): Promise<void> {
    const { messageId, key, atMs, headers, trace } = event
    const { topic } = this.#topics.get(event.topic)!
    const options = {
      messageId,
      // As headers, the trace reaches the handler also through a relay without OpenTelemetry.
      headers: { ...trace, ...headers, 'fenbu-gid': transactionOf(messageId) },
      timeoutMs: SEND_MS,
      ...(key !== undefined && { key }),
      ...(atMs !== undefined && atMs > Date.now() && { at: new Date(atMs) }),
      ...(mayBeDuplicate && { mayBeDuplicate }),
      // The schema accepted the event before its commit, and may have changed since.
      ...(topicCheckOf(topic) && { [IS_VALIDATED]: true, signal: this.#abandoned.signal }),
    }

    const publish = (): Promise<void> => topic.publish(JSON.parse(event.text) as never, options)
    return trace && this.#traces ? this.#traces.within(trace, publish) : publish()
  }
}

/** These errors are ruled out before the commit, so the topic's options have changed, and no retry of this relay can succeed. */
function withRemedy(cause: unknown, { topic }: LeasedEvent): unknown {
  if (!isFenbuError(cause) || !['OPTION_INVALID', 'MQ_BODY_INVALID'].includes(cause.code)) return cause

  const text = `the present options of the topic ${shown(topic)} forbid a committed event (${cause.message}): run one process with the earlier options until such events are published, or remove them with fenbu outbox drop`
  return optionError('OPTION_INVALID', text, { cause })
}

/**
 * The id of the transaction that has stored an event. A message id is that id and the number of the event. In a remote branch,
 * a tag of twelve characters precedes the caller's id, which has three parts.
 */
function transactionOf(messageId: string): string {
  const name = messageId.slice(0, messageId.lastIndexOf('/'))
  return /^[A-Za-z\d]{12}\/([\w-]+\/\d+\/\d+)$/.exec(name)?.[1] ?? name
}
