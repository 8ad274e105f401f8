import type { FieldValue } from '../../protocols/amqp/index.ts'
import { shortText } from '../options.ts'
import type { Destination } from '../publishing/outgoing-message.ts'
import { durableExchange, durableQueue, type Step, waitingQueueArguments } from './topology.ts'

/** Length of the longest suffix: `.delay.16777216s`. */
const SUFFIX_BYTES_MAX = 16

/**
 * Delays the messages of one destination with standard AMQP. A queue expires only the message at its head, so all messages of
 * a queue must wait equally long. The ladder has one queue for each power of two of seconds, `<name>.delay.<seconds>s`, and a
 * message waits in those whose sum is its delay, longest first.
 *
 * The routing key is the delay in binary, such as `1.0.1`. In front of each queue is a topic exchange of the same name, which
 * tests one digit: 1 routes to the queue, 0 to the next exchange. The last queue restores the destination's routing key.
 *
 * Each destination has its own ladder, declared as high as its delays need: RabbitMQ stops dead-lettering from a queue while
 * the target is full, which in a shared ladder would stall every destination.
 */
export class DelayLadder {
  readonly #name: string
  readonly #target: Destination
  /** By number of binary digits. */
  readonly #declarations: (readonly Step[])[] = []

  constructor(name: string, target: Destination) {
    this.#name = name
    this.#target = target
  }

  /** The destination of a message with a positive delay. Throws `OPTION_INVALID` if the name is too long. */
  entry(delayMs: number): Destination {
    const digits = [...Math.ceil(delayMs / 1_000).toString(2)]
    this.#declarations[digits.length] ??= this.#steps(digits.length)
    return {
      ...this.#target,
      exchange: this.#level(digits.length - 1),
      routingKey: digits.join('.'),
      steps: this.#declarations[digits.length]!,
      group: this.#name,
      // The highest declaration contains the lower ones.
      downstream: { steps: this.#declarations.at(-1)! },
    }
  }

  /** Declares from the bottom up, so that no message enters a level whose next one is missing. */
  #steps(height: number): readonly Step[] {
    shortText('the name of a queue or topic with delays', this.#name, SUFFIX_BYTES_MAX)
    const { exchange, routingKey, steps: own } = this.#target
    const toTarget = (ttlMs: number): Map<string, FieldValue> =>
      waitingQueueArguments(ttlMs, exchange, routingKey)
    const exit = delayQueueName(this.#name, 0)
    const steps = [...own, durableQueue(exit, toTarget(0))]
    for (let level = 0; level < height; level++) {
      const name = this.#level(level)
      const below = level === 0 ? undefined : this.#level(level - 1)
      const [one, zero] = [1, 0].map((digit) => `#.${digit}${'.*'.repeat(level)}`) as [string, string]
      steps.push(
        durableExchange(name, 'topic'),
        durableQueue(name, below ? waitingQueueArguments(2 ** level * 1_000, below) : toTarget(1_000)),
        { name: 'queue.bind', fields: { queue: name, exchange: name, routingKey: one } },
        below
          ? { name: 'exchange.bind', fields: { destination: below, source: name, routingKey: zero } }
          : { name: 'queue.bind', fields: { queue: exit, exchange: name, routingKey: zero } },
      )
    }
    return steps
  }

  #level(level: number): string {
    return delayQueueName(this.#name, 2 ** level)
  }
}

export function delayQueueName(name: string, seconds: number): string {
  return `${name}.delay.${seconds}s`
}
