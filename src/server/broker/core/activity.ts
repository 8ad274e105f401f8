// The broker's part of `settle` in `fenbu/testing`.
import type { Broker } from './broker.ts'
import { listQueue } from './listing.ts'

/** A queue that has consumers and messages. */
export interface ConsumedQueue {
  readonly virtualHost: string
  readonly name: string
  readonly ready: number
  readonly unacknowledged: number
  /** True if a consumer can take a further message. */
  readonly hasReadyConsumer: boolean
}

export interface BrokerActivity {
  /** True while a message is on its way through the log, where no queue counts it. */
  readonly isWriting: boolean
  readonly consumed: readonly ConsumedQueue[]
  /** The time until the next delay ends or the next message expires, in ms. */
  readonly dueInMs: number
}

/** Advances the times of messages by `skipMs`, runs a tick, and returns what is left to do. Only a single server may skip time. */
export function activityAfter(broker: Broker, skipMs: number, nowMs: number): BrokerActivity {
  const queues = [...broker.state.hosts.values()].flatMap((host) => host.allQueues())
  broker.skippedMs += skipMs
  if (skipMs > 0) for (const queue of queues) broker.wake(queue)
  broker.journal.expedite()
  broker.tick(nowMs)

  const existing = queues.filter(({ isDeleted }) => !isDeleted)
  const consumed = existing
    .filter(({ consumers }) => consumers.size > 0)
    .map((queue) => ({
      virtualHost: queue.virtualHost,
      name: queue.name,
      ready: queue.messageCount,
      unacknowledged: listQueue(queue).messagesUnacknowledged,
      hasReadyConsumer: queue.consumers.isAnyReady,
    }))
  return {
    isWriting: !broker.journal.isIdle,
    consumed: consumed.filter(({ ready, unacknowledged }) => ready + unacknowledged > 0),
    dueInMs: existing.reduce((least, { dueInMs }) => Math.min(least, dueInMs), Number.POSITIVE_INFINITY),
  }
}
