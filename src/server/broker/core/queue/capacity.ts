import { bodyBytes } from '../message.ts'
import type { Levels } from './levels.ts'
import type { QueueSettings } from './queue-settings.ts'

/** Checks a queue's length limits against its ready messages and those still in flight through the log. */
export class Capacity {
  /** Number of messages in flight, and their body size if the queue has a byte limit. */
  inFlight = 0
  #inFlightBytes = 0
  /** Number of the oldest messages in flight that `#inFlightBytes` lacks, because the byte limit came or went after them. */
  #unmeasured = 0
  #settings: Readonly<QueueSettings>
  readonly #levels: Levels

  constructor(settings: Readonly<QueueSettings>, levels: Levels) {
    this.#settings = settings
    this.#levels = levels
  }

  setLimits(settings: Readonly<QueueSettings>): void {
    if (settings.countsBytes !== this.#settings.countsBytes) {
      this.#unmeasured = this.inFlight
      this.#inFlightBytes = 0
    }
    this.#settings = settings
  }

  /** True if the ready messages exceed a limit. */
  get isExceeded(): boolean {
    return this.#settings.limits.length > 0 && this.#wouldExceed(0, 0)
  }

  /** True if the message at `start` fits, in addition to those in flight. */
  fits(message: Uint8Array, start: number): boolean {
    return !this.#wouldExceed(this.inFlight + 1, this.#inFlightBytes + this.#bytesOf(message, start))
  }

  /** Counts the message at `start` as in flight. */
  reserve(message: Uint8Array, start: number): void {
    this.inFlight++
    this.#inFlightBytes += this.#bytesOf(message, start)
  }

  /** Stops counting an applied message. It was never counted if another process proposed it. */
  arrived(message: Uint8Array, start: number): void {
    if (this.inFlight === 0) return
    this.inFlight--
    if (this.#unmeasured > 0) this.#unmeasured--
    else this.#inFlightBytes -= this.#bytesOf(message, start)
  }

  #wouldExceed(moreMessages: number, moreBytes: number): boolean {
    const messages = this.#levels.ready + moreMessages
    const bytes = this.#levels.readyBytes + moreBytes
    return this.#settings.limits.some((isPassed) => isPassed(messages, bytes))
  }

  #bytesOf(message: Uint8Array, start: number): number {
    return this.#settings.countsBytes ? bodyBytes(message, start) : 0
  }
}
