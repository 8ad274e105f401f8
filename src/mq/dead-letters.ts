import type { FieldValue } from '../protocols/amqp/index.ts'

/** A message in `<queue>.dead`. */
export interface DeadLetter<Body> {
  /**
   * The body as a handler would get it. One that the schema refuses is given as it was decoded, and so may have another type.
   * Undefined if the codec cannot decode it.
   */
  readonly body: Body | undefined
  /** The encoded body. */
  readonly bytes: Uint8Array
  /** The error of the last attempt, of up to 1,000 characters. For a dead letter of the broker, it is the same as `reason`. */
  readonly error: string
  /** `overflow`: the queue had reached its `maxLength`. */
  readonly reason: 'failed' | 'expired' | 'overflow'
  /** The id that it was sent with. Other clients may send none. */
  readonly messageId: string | undefined
  /** Send time by the sender's clock, in whole seconds. */
  readonly sentAt: Date | undefined
  /** The AMQP property `type`. */
  readonly type: string | undefined
  /** The routing key that it was sent with. */
  readonly routingKey: string
  /** The ordering key, if it was sent with one. */
  readonly key: string | undefined
  /** The sender's headers, and those that fenbu and the broker have added. */
  readonly headers: Readonly<Record<string, FieldValue>>
}

/** Selects dead letters. It has 30 s for each. If it throws, the call ends with that error, and the dead letter stays. */
export type DeadLetterFilter<Body> = (letter: DeadLetter<Body>) => boolean | PromiseLike<boolean>

/**
 * Reads, replays and deletes the dead letters of a queue or a subscription. The calls of one client for one queue run one at a
 * time, on connections of their own. They reject with `OPTION_…` and `MQ_…`.
 */
export interface DeadLetterMethods<Body> {
  /** Returns the first dead letters, and leaves them in their queue. */
  deadLetters(options?: {
    /** Most dead letters to return, up to 10,000. Default 100. */
    readonly limit?: number
  }): Promise<DeadLetter<Body>[]>
  /**
   * Returns dead letters to their queue with new attempts, and resolves with their number. Each is removed only after the broker
   * has confirmed its copy, so a crash can repeat up to 500, and loses none.
   */
  replayDead(options?: {
    /** Selects the dead letters. Default: all. */
    readonly where?: DeadLetterFilter<Body>
    /** Most dead letters to replay. Default: no limit. */
    readonly limit?: number
  }): Promise<number>
  /** Deletes dead letters for good, and resolves with their number. */
  dropDead(options?: {
    /** Selects the dead letters. Default: all. */
    readonly where?: DeadLetterFilter<Body>
  }): Promise<number>
}
