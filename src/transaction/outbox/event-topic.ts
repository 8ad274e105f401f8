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
