import { TOPIC_CHECK, type TopicCheck } from '../../mq/client/shared.ts'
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

/** See `TopicCheck.customRoute`. */
export function customRouteOf(topic: EventTopic): string | undefined {
  return topicCheckOf(topic)?.customRoute
}
