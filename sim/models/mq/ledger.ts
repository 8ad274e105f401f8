import type { Run } from '../../simulator/index.ts'
import type { ConsumerWatch } from './model-consumer.ts'
import type { Settling } from './mq-types.ts'

/** Checks the deliveries of a run. Messages are numbered in publish order. */
export class Ledger implements ConsumerWatch {
  readonly #run: Pick<Run, 'violated' | 'saw'>
  /** The last settlement of each delivered message. */
  readonly #settled = new Map<number, Settling>()
  /** Messages whose acknowledgement is durable. */
  readonly #done = new Set<number>()
  /** The last message delivered without the redelivered flag. */
  #last = -1

  constructor(run: Pick<Run, 'violated' | 'saw'>) {
    this.#run = run
  }

  delivered(number: number, isRedelivered: boolean, settling: Settling): void {
    if (this.#done.has(number))
      this.#run.violated('a durably acknowledged message is not redelivered', `message ${number} came again`)
    if (!isRedelivered) {
      if (this.#settled.has(number))
        this.#run.violated('a redelivery has the redelivered flag', `message ${number} came twice`)
      else if (number < this.#last)
        this.#run.violated('messages keep their order', `message ${number} came after ${this.#last}`)
      this.#last = number
    }
    if (this.#settled.get(number) === 'reject') this.#run.saw('dead letter')
    else if (this.#settled.has(number)) this.#run.saw('redelivery')
    this.#settled.set(number, settling)
  }

  lasts(number: number): void {
    if (this.#settled.get(number) === 'acknowledge') this.#done.add(number)
  }

  /** Checks, after the queues were drained, that every confirmed message was acknowledged. */
  ended(confirmed: readonly number[]): void {
    for (const number of confirmed) {
      const end = this.#settled.get(number)
      if (end === 'acknowledge') continue
      const detail = end === undefined ? 'was never delivered' : `was last seen to ${end}`
      this.#run.violated(
        'what was confirmed is there until it is acknowledged',
        `message ${number} ${detail}`,
      )
    }
  }
}
