import { runDetached } from '../../platform/async-context/index.ts'
import { checkFunction, checkOptions, type Timer, wholeNumberOption } from '../../platform/base/index.ts'
import type { HandlerTimeout } from '../failures/handler-timeout.ts'
import { retryDecisionOf } from '../failures/retry-errors.ts'
import type { ConsumeOptions } from '../messages/message-options.ts'
import type { MqClientWorld } from '../world.ts'
import type { Delivery, MessageContext } from './delivery.ts'
import { inSubscription } from './running-subscription.ts'

/**
 * Handles several messages; `contexts[i]` belongs to `bodies[i]`. If it returns, all are acknowledged. If it throws, each uses up
 * an attempt and is retried in a batch of its own, so that one bad message does not take the others to the dead-letter queue.
 * For the same reason, several messages that fail with `nonRetryable` run again at once, one by one.
 */
export type BatchHandler<Body> = (bodies: Body[], contexts: MessageContext[]) => unknown

/** `concurrency` counts batches here, and `prefetch` defaults to `concurrency` times `batchSize`. */
export interface BatchOptions extends ConsumeOptions {
  /** Maximum number of messages in a batch, up to 10,000. Default 100. */
  readonly batchSize?: number
  /** Longest time that a message waits for its batch to fill, in ms, up to 60,000. Default 50. */
  readonly batchWaitMs?: number
}

interface Entry<Body> {
  readonly body: Body
  readonly delivery: Delivery
  /** Monotonic time from which it starts a batch that is not full. */
  readonly dueMs: number
  readonly resolve: () => void
  readonly reject: (error: unknown) => void
}

/** Turns a batch handler into a handler of single messages, so that retries, crashes and order work as for those. */
export class Batcher<Body> {
  readonly size: number
  /** The options that remain for the consumer. */
  readonly consumeOptions: ConsumeOptions
  /** The time limit of each batch, if there is one. */
  timeout: HandlerTimeout | undefined
  readonly #waitMs: number
  readonly #handler: BatchHandler<Body>
  readonly #world: MqClientWorld
  #waiting: Entry<Body>[] = []
  #concurrency = 1
  #running = 0
  /** True while no more messages are expected. */
  #isFlushing = false
  #timer: Timer | undefined

  /** Throws `OPTION_…`. */
  constructor(where: string, handler: BatchHandler<Body>, options: BatchOptions, world: MqClientWorld) {
    checkFunction(where, 'handler', handler)
    checkOptions(where, options)
    const { batchSize, batchWaitMs, ...others } = options
    this.size = wholeNumberOption(where, 'batchSize', batchSize, 100, 1, 10_000)
    this.#waitMs = wholeNumberOption(where, 'batchWaitMs', batchWaitMs, 50, 0, 60_000)
    this.consumeOptions = others
    this.#handler = handler
    this.#world = world
  }

  /** Settles as the batch of the message does. */
  readonly handle = (body: Body, _context: MessageContext, delivery: Delivery): Promise<void> =>
    new Promise((resolve, reject) => {
      const dueMs = this.#world.clock.monotonicMs() + this.#waitMs
      this.#waiting.push({ body, delivery, dueMs, resolve, reject })
      this.#dispatch()
    })

  setConcurrency(concurrency: number): void {
    this.#concurrency = concurrency
    this.#dispatch()
  }

  /** While true, batches start without waiting to fill. */
  setFlushing(isFlushing: boolean): void {
    this.#isFlushing = isFlushing
    this.#dispatch()
  }

  #dispatch(): void {
    while (this.#running < this.#concurrency && this.#waiting.length > 0) {
      const { dueMs, delivery } = this.#waiting[0]!
      const leftMs = dueMs - this.#world.clock.monotonicMs()
      if (!runsAlone(delivery) && this.#waiting.length < this.size && leftMs > 0 && !this.#isFlushing) {
        this.#timer ??= this.#world.timers.after(leftMs, () => {
          this.#timer = undefined
          this.#dispatch()
        })
        return
      }
      this.#timer?.cancel()
      this.#timer = undefined
      const end = this.#waiting.findIndex((entry, at) => at === this.size || runsAlone(entry.delivery))
      void this.#run(this.#waiting.splice(0, end < 0 ? this.size : Math.max(1, end)))
    }
  }

  async #run(entries: readonly Entry<Body>[]): Promise<void> {
    this.#running++
    const probe = (): Promise<unknown> | undefined =>
      entries.find(({ delivery }) => delivery.canSettle)?.delivery.probe()
    for (let pending = probe(); pending; pending = probe()) await pending

    // A message may have expired meanwhile, or lost its channel.
    const batch: Entry<Body>[] = []
    for (const entry of entries) {
      const { startError } = entry.delivery
      if (startError) entry.reject(startError)
      else batch.push(entry)
    }

    try {
      // The running context is that of one of the messages, or of the previous batch.
      const call = (): unknown => inSubscription(batch[0]!.delivery.subscription, () => this.#call(batch))
      if (batch.length > 0) await runDetached(call)
      for (const { resolve } of batch) resolve()
    } catch (error) {
      this.#failed(batch, error)
    }
    this.#running--
    this.#dispatch()
  }

  #call(batch: readonly Entry<Body>[]): unknown {
    const bodies = batch.map(({ body }) => body)
    const contexts = batch.map(({ delivery }) => delivery.context)
    if (this.timeout === undefined) return this.#handler(bodies, contexts)
    return this.timeout.run(contexts, (limited) => this.#handler(bodies, limited))
  }

  #failed(batch: readonly Entry<Body>[], error: unknown): void {
    const decision = retryDecisionOf(error)
    const isFinal = decision !== undefined && decision.delayMs === undefined
    if (!isFinal || batch.length === 1) {
      for (const { reject } of batch) reject(error)
      return
    }

    // The error does not say which message is the bad one.
    for (const { delivery } of batch) delivery.runsAlone = true
    this.#waiting = [...batch, ...this.#waiting]
  }
}

/** True for a message that may be the cause of an earlier failure. Its batch does not wait for others. */
function runsAlone(delivery: Delivery): boolean {
  return delivery.runsAlone || delivery.attempt > 1
}
