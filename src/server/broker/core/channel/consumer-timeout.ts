import type { Broker, TimerTarget } from '../broker.ts'
import type { Queue } from '../queue/queue.ts'
import type { Unacked } from './unacked.ts'

/** The timer of a channel's deliveries that have the same timeout. */
interface Timer extends TimerTarget {
  readonly timeoutMs: number
  /** The deliveries with tags in [firstTag, lastTag] were made before the timer started. */
  firstTag: number
  lastTag: number
  newestTag: number
}

/**
 * Detects deliveries that stay unacknowledged for their queue's `x-consumer-timeout`, or else for `consumerTimeoutMs`. To avoid
 * a timestamp per delivery, it remembers a range of delivery tags and checks it when a timer fires. Detection therefore takes
 * between one and two timeouts.
 */
export class ConsumerTimeout {
  readonly #broker: Broker
  readonly #unacked: Unacked
  readonly #onTimeout: (queue: Queue) => void
  /** The running timers, by timeout. Created on first use, because most channels never receive a delivery. */
  #timers: Map<number, Timer> | undefined

  constructor(broker: Broker, unacked: Unacked, onTimeout: (queue: Queue) => void) {
    this.#broker = broker
    this.#unacked = unacked
    this.#onTimeout = onTimeout
  }

  /** Starts the timer for the queue's timeout, unless it is running. Called for each delivery that needs an acknowledgement. */
  delivered(queue: Queue, tag: number): void {
    const timeoutMs = this.#timeoutMsOf(queue)
    if (timeoutMs === 0) return

    this.#timers ??= new Map()
    const running = this.#timers.get(timeoutMs)
    if (running) running.newestTag = tag
    else this.#timers.set(timeoutMs, this.#start(timeoutMs, tag))
  }

  close(): void {
    for (const timer of this.#timers?.values() ?? []) this.#broker.setTimer(timer, Number.POSITIVE_INFINITY)
    this.#timers = undefined
  }

  #start(timeoutMs: number, tag: number): Timer {
    const timer = {
      timeoutMs,
      firstTag: tag,
      lastTag: tag,
      newestTag: tag,
      onTimer: () => this.#check(timer),
    }
    this.#broker.setTimer(timer, this.#broker.nowMs + timeoutMs)
    return timer
  }

  #check(timer: Timer): void {
    const { timeoutMs, firstTag, lastTag, newestTag } = timer
    const overdue = this.#unacked.findQueue(firstTag, lastTag, (one) => this.#timeoutMsOf(one) === timeoutMs)
    if (overdue) this.#onTimeout(overdue)
    else if (newestTag === lastTag || this.#unacked.size === 0) this.#timers?.delete(timeoutMs)
    else {
      timer.firstTag = lastTag + 1
      timer.lastTag = newestTag
      this.#broker.setTimer(timer, this.#broker.nowMs + timeoutMs)
    }
  }

  #timeoutMsOf(queue: Queue): number {
    return queue.settings.consumerTimeoutMs ?? this.#broker.options.consumerTimeoutMs
  }
}
