// The outbox treats a queue as a topic whose name has a prefix. A queue and a topic of the same name therefore have separate
// events and keys, and a relay that does not have the queue leaves its events alone.
import type { Queue } from '../../mq/index.ts'
import { QUEUE_CHECK, type QueueCheck, TOPIC_CHECK } from '../../mq/shared.ts'
import { invalidOption } from '../../platform/base/index.ts'
import { identityOf } from '../../platform/frameworks/index.ts'
import type { EventTopic } from './event-topic.ts'

/** A topic, or a queue of `fenbu/mq`. */
export type OutboxDestination<Event = never> = EventTopic<Event> | Pick<Queue<Event>, 'name' | 'send'>

/** Like the prefixes of `stored-topic.ts`, it begins with a wildcard, so no topic of `fenbu/mq` has events under such a name. */
const QUEUE_PREFIX = '#.queue.'

const topicsOfQueues = new WeakMap<object, EventTopic>()

/** Returns the same topic for a queue each time. Any other value is returned as it is, and so is a wrapper with `publish`. */
export function asTopic<Event>(destination: OutboxDestination<Event>): EventTopic<Event> {
  const check: QueueCheck | undefined = Object(destination)[QUEUE_CHECK]
  if (check === undefined || 'publish' in destination) return destination as EventTopic<Event>

  const topic = topicsOfQueues.get(identityOf(destination)) ?? {
    name: QUEUE_PREFIX + destination.name,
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
