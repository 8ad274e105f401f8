import type { Timer } from '../../platform/base/index.ts'
import type { MessageClock } from '../testing/message-clock.ts'
import type { Delivery } from './delivery.ts'

/** The deliveries of one key, oldest first. */
interface KeyQueue {
  readonly key: string
  readonly deliveries: Delivery[]
  /** `blocked`: its first delivery has failed, and waits for a retry or to be dead-lettered. */
  state: 'idle' | 'ready' | 'running' | 'blocked'
  retry: Timer | undefined
}

/**
 * The deliveries of one partition, grouped by key. It offers only the oldest delivery of each key, and the next one only after
 * that has been acknowledged. It outlives a channel, so that a redelivery waits for the handler that lost the channel.
 */
export class KeyQueues {
  /** Number of deliveries between `take` and `ended`. */
  running = 0
  /** Number of all deliveries here. */
  size = 0
  readonly #partition: string
  readonly #clock: MessageClock
  readonly #onReady: () => void
  readonly #queues = new Map<string, KeyQueue>()
  /** In the order in which they became ready. */
  readonly #ready = new Set<KeyQueue>()

  /** `onReady` is called when a blocked key can continue. */
  constructor(partition: string, clock: MessageClock, onReady: () => void) {
    this.#partition = partition
    this.#clock = clock
    this.#onReady = onReady
  }

  /** Messages without a key count as one key. */
  add(delivery: Delivery): void {
    const { key = '' } = delivery
    let queue = this.#queues.get(key)
    if (queue === undefined) {
      queue = { key, deliveries: [], state: 'idle', retry: undefined }
      this.#queues.set(key, queue)
    }
    queue.deliveries.push(delivery)
    this.size++
    if (queue.state === 'idle') this.#advance(queue)
  }

  /** The next delivery that may run, if any. The caller reports its end with `ended`. */
  take(): Delivery | undefined {
    const [queue] = this.#ready
    if (queue === undefined) return undefined
    this.#ready.delete(queue)
    queue.state = 'running'
    this.running++
    return queue.deliveries[0]
  }

  ended(delivery: Delivery): void {
    const queue = this.#queues.get(delivery.key ?? '')!
    this.running--
    if (isGone(delivery)) {
      this.#advance(queue)
      return
    }
    queue.state = 'blocked'
    const unblock = (): void => {
      if (queue.state !== 'blocked' || queue.deliveries[0] !== delivery) return
      this.#advance(queue)
      this.#onReady()
    }
    const delayMs = delivery.takeRetryDelayMs()
    if (delayMs === undefined) delivery.onAck = unblock
    else
      queue.retry = this.#clock.afterRetryDelay(
        delayMs,
        () => ({ queue: this.#partition, deliveries: queue.deliveries.length }),
        unblock,
      )
  }

  /** Forgets the deliveries of a channel that has closed. */
  dropLost(): void {
    for (const queue of [...this.#queues.values()]) {
      if (queue.state === 'running') this.size -= queue.deliveries.splice(1).length
      else this.#advance(queue)
    }
  }

  #advance(queue: KeyQueue): void {
    const { deliveries } = queue
    queue.retry?.cancel()
    for (; deliveries.length > 0 && isGone(deliveries[0]!); this.size--) deliveries.shift()
    queue.state = deliveries.length > 0 ? 'ready' : 'idle'
    if (deliveries.length > 0) this.#ready.add(queue)
    else {
      this.#ready.delete(queue)
      this.#queues.delete(queue.key)
    }
  }
}

function isGone(delivery: Delivery): boolean {
  return delivery.isAcknowledged || !delivery.canSettle
}
