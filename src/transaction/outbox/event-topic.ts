import { TOPIC_CHECK, type TopicCheck } from '../../mq/shared.ts'
import type { StoredHeaders } from './event-headers.ts'

/** The members that fenbu uses of a topic of `fenbu/mq`. */
export interface EventTopic<Event = never> {
  readonly name: string
  /** True if each event needs a key. */
  readonly ordered?: boolean
  publish(
    event: Event,
    options: {
      readonly messageId: string
      readonly headers: StoredHeaders & { readonly 'fenbu-gid': string }
      readonly timeoutMs: number
      readonly key?: string
      readonly at?: Date
      readonly mayBeDuplicate?: boolean
    },
  ): Promise<void>
}

/** Undefined for a topic that is not one of `fenbu/mq`. */
export function topicCheckOf(topic: EventTopic): TopicCheck | undefined {
  return (topic as { readonly [TOPIC_CHECK]?: TopicCheck })[TOPIC_CHECK]
}

/** See `TopicCheck.hasCustomRoute`. */
export function hasCustomRoute(topic: EventTopic): boolean {
  return topicCheckOf(topic)?.hasCustomRoute === true
}

/** True if two handles are known to publish to different exchanges, or with different routing keys or headers. */
export function haveDifferentRoutes(first: EventTopic, second: EventTopic): boolean {
  const routes = [first, second].map((topic) => topicCheckOf(topic)?.route)
  return !routes.includes(undefined) && routes[0] !== routes[1]
}
