import { isThenable, shown, shownError, type Timers } from '../../../platform/base/index.ts'
import { txError } from '../../../sql/internal.ts'
import { EventTraces } from '../../writing/event-traces.ts'
import { bytesOf, ID_HEADER } from './kafka-message.ts'
import type { KafkaMessage, KafkaProducer } from './kafka-producer.ts'

/** Time for which the events of a timed-out batch are sent individually, in ms. It covers several backoffs of the relay. */
const ALONE_MS = 600_000

interface Entry {
  readonly message: KafkaMessage
  resolve(): void
  reject(error: unknown): void
}

interface Batch {
  readonly entries: Entry[]
  readonly timeoutMs: number
  bytes: number
}

/**
 * Sends the messages of one topic, and gives each its own result. It need not keep their order, because the relay publishes an
 * event only after the confirm of the previous one of its key.
 */
export class KafkaSender {
  readonly #producer: KafkaProducer
  readonly #topic: string
  readonly #batchBytesMax: number
  readonly #timers: Timers
  /** The ids of the messages whose batch has timed out. */
  readonly #timedOut = new Set<string>()
  /** The batch that takes further messages until the end of this tick. */
  #open: Batch | undefined

  constructor(producer: KafkaProducer, topic: string, batchBytesMax: number, timers: Timers) {
    this.#producer = producer
    this.#topic = topic
    this.#batchBytesMax = batchBytesMax
    this.#timers = timers
  }

  sendAlone(message: KafkaMessage, timeoutMs: number): Promise<void> {
    return new Promise((resolve, reject) => void this.#settle([{ message, resolve, reject }], timeoutMs))
  }

  sendInBatch(message: KafkaMessage, timeoutMs: number): Promise<void> {
    // One silent broker would otherwise hold back the same messages for the other brokers in each attempt.
    if (this.#timedOut.has(message.headers[ID_HEADER]!)) return this.sendAlone(message, timeoutMs)

    const bytes = bytesOf(message)
    let batch = this.#open
    if (batch?.timeoutMs !== timeoutMs || batch.bytes + bytes > this.#batchBytesMax)
      batch = this.#openBatch(timeoutMs)

    batch.bytes += bytes
    return new Promise((resolve, reject) => batch.entries.push({ message, resolve, reject }))
  }

  #openBatch(timeoutMs: number): Batch {
    const batch: Batch = { entries: [], timeoutMs, bytes: 0 }
    this.#open = batch
    setImmediate(() => {
      if (this.#open === batch) this.#open = undefined

      // OpenTelemetry's instrumentation of kafkajs would give all messages the trace of the first.
      const settle = (): Promise<void> => this.#settle(batch.entries, timeoutMs)
      void (EventTraces.find()?.suppressed(settle) ?? settle())
    })
    return batch
  }

  /** Never rejects. The timeout cannot withdraw a message from the producer, so Kafka may still store it. */
  async #settle(entries: readonly Entry[], timeoutMs: number): Promise<void> {
    let hasTimedOut = false
    const timer = this.#timers.after(timeoutMs, () => {
      hasTimedOut = true
      if (entries.length > 1) this.#excludeFromBatches(entries)
      const error = this.#unconfirmed(new Error(`no answer within ${timeoutMs} ms`))
      for (const { reject } of entries) reject(error)
    })

    const attempt = async (some: readonly Entry[]): Promise<void> => {
      try {
        await this.#send(some)
        for (const { resolve } of some) resolve()
      } catch (cause) {
        // One refused message or one offline partition fails the whole call, and must not hold back the other keys.
        if (some.length === 1) some[0]?.reject(this.#unconfirmed(cause))
        else if (!hasTimedOut) await Promise.all(some.map((entry) => attempt([entry])))
      }
    }
    await attempt(entries)
    timer.cancel()
  }

  /** The ids expire, because another relay may be the one that publishes these events. */
  #excludeFromBatches(entries: readonly Entry[]): void {
    const ids = entries.map(({ message }) => message.headers[ID_HEADER]!)
    for (const id of ids) this.#timedOut.add(id)
    this.#timers.after(ALONE_MS, () => {
      for (const id of ids) this.#timedOut.delete(id)
    })
  }

  #send(entries: readonly Entry[]): Promise<unknown> {
    // Confluent's client changes the messages that it is given, and refuses the option `acks`.
    const messages = entries.map(({ message }) => ({ ...message }))
    const sent = this.#producer.send({ topic: this.#topic, messages })

    // An Observable or a forgotten `return` would otherwise count as a confirm.
    if (!isThenable(sent)) throw new TypeError('producer.send must return a promise')
    return sent
  }

  #unconfirmed(cause: unknown): Error {
    const text = `Kafka has not confirmed an event for ${shown(this.#topic)}: ${shownError(cause)}`
    return txError('TX_EVENT_UNCONFIRMED', text, { cause })
  }
}
