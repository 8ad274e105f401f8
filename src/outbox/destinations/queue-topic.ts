// The outbox treats a queue as a topic. A queue and a topic of the same name have separate events and keys.
import type { Queue } from '../../mq/index.ts'
import { QUEUE_CHECK, type QueueCheck, TOPIC_CHECK } from '../../mq/shared.ts'
import { invalidOption } from '../../platform/base/index.ts'
import { identityOf } from '../../platform/frameworks/index.ts'
import type { EventTopic } from './event-topic.ts'

/** A topic, or a queue of `fenbu/mq`. */
export type OutboxDestination<Event = never> = EventTopic<Event> | Pick<Queue<Event>, 'name' | 'send'>

/** The name of a queue in metrics, in `fenbu outbox` and in key hashes. No topic of `fenbu/mq` publishes under a wildcard. */
export function queueTopicName(queue: string): string {
  return `#.queue.${queue}`
}

const topicsOfQueues = new WeakMap<object, EventTopic>()

/** Returns the same topic for a queue each time. Any other value is returned as it is, and so is a wrapper with `publish`. */
export function asTopic<Event>(destination: OutboxDestination<Event>): EventTopic<Event> {
  const check: QueueCheck | undefined = Object(destination)[QUEUE_CHECK]
  if (check === undefined || 'publish' in destination) return destination as EventTopic<Event>

  const topic = topicsOfQueues.get(identityOf(destination)) ?? {
    name: queueTopicName(destination.name),
    ordered: check.isOrdered,
    publish: (event: Event, options: object) => destination.send(event, options),
    [TOPIC_CHECK]: check,
  }
  topicsOfQueues.set(identityOf(destination), topic)
  return topic
}

/** Validates the option `topics`, which needs `lengthMin` entries. Throws `OPTION_INVALID`. */
export function resolveTopics(
  where: string,
  given: readonly OutboxDestination[],
  lengthMin: 0 | 1,
): readonly EventTopic[] {
  const topics = Array.isArray(given) ? given.map(asTopic) : undefined
  if (topics && topics.length >= lengthMin && topics.every((each) => typeof each?.publish === 'function'))
    return topics

  const allowed = `a list of ${lengthMin === 1 ? 'one or more ' : ''}topics or queues of fenbu/mq, results of kafkaTopic or other EventTopic objects`
  throw invalidOption(where, 'topics', given, allowed)
}
