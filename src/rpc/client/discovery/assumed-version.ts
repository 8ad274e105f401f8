import type { Channel } from '../connection/channel.ts'

/** Time for which a refusal is remembered, in ms. It is short, because a server can add a service at any time. */
const REFUSAL_MS = 1_000

/**
 * The state of an address of a static list without a version, where only the provider knows what it provides.
 * A consumer that accepts 1.0.0 in the default group asks for that first, and then for its range. Any other
 * consumer asks for its range and group at once.
 */
export class AssumedVersion {
  /** The range to ask for after 1.0.0. Undefined if the consumer asks for its range at once. */
  readonly fallback: string | undefined
  readonly #channel: Channel
  #refusedOn: object | undefined
  #refusedUntilMs = 0
  #fallbackRefusedOn: object | undefined
  #fallbackRefusedUntilMs = 0

  constructor(channel: Channel, fallback: string | undefined) {
    this.#channel = channel
    this.fallback = fallback
  }

  /** True if the server of the current connection has just refused what the consumer asks for first. */
  isRefused(nowMs: number): boolean {
    return nowMs < this.#refusedUntilMs && this.#refusedOn === this.#channel.connection
  }

  /** True if the last answer to what the consumer asks for first was a refusal, however long ago. */
  get wasRefused(): boolean {
    return this.#refusedUntilMs > 0
  }

  refused(nowMs: number): void {
    this.#refusedOn = this.#channel.connection
    this.#refusedUntilMs = this.#refusedOn === undefined ? 0 : nowMs + REFUSAL_MS
  }

  forgetRefusal(): void {
    this.#refusedUntilMs = 0
  }

  /** True if the server of the current connection has just refused the `fallback` range. */
  isFallbackRefused(nowMs: number): boolean {
    return nowMs < this.#fallbackRefusedUntilMs && this.#fallbackRefusedOn === this.#channel.connection
  }

  fallbackRefused(nowMs: number): void {
    this.#fallbackRefusedOn = this.#channel.connection
    this.#fallbackRefusedUntilMs = this.#fallbackRefusedOn === undefined ? 0 : nowMs + REFUSAL_MS
  }
}
