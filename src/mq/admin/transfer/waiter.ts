import { type FenbuError, withTimeout } from '../../../platform/base/index.ts'
import { nodeTimers } from '../../../platform/host/index.ts'
import { mqClientError } from '../../errors.ts'
import type { Copies } from '../copies.ts'

/**
 * Lets a transfer wait for the next event on any of its channels: a delivery, a confirm, a failure or an interruption.
 * A transfer runs one step at a time, so there is at most one wait. After each event, the step checks its condition again.
 */
export class Waiter {
  #interruption: FenbuError | undefined
  #wake: (() => void) | undefined
  readonly #confirmTimeoutMs: number

  constructor(confirmTimeoutMs: number) {
    this.#confirmTimeoutMs = confirmTimeoutMs
  }

  /** The reason with which the transfer was interrupted, if it was. */
  get interruption(): FenbuError | undefined {
    return this.#interruption
  }

  /** Ends the current wait. The channels call it after each event. */
  readonly notify = (): void => this.#wake?.()

  interrupt(reason: FenbuError): void {
    this.#interruption = reason
    this.notify()
  }

  /** Resolves with true after the next event, or with false after `timeoutMs`. */
  nextEvent(timeoutMs: number): Promise<boolean> {
    const event = new Promise<boolean>((resolve) => {
      this.#wake = () => resolve(true)
    })
    return withTimeout(nodeTimers, timeoutMs, event, () => false)
  }

  /**
   * Waits until the broker has confirmed all of `copies`. A timeout is recorded as their failure and not thrown, so that the
   * caller goes on to return the held messages in order.
   */
  async allConfirmed(copies: Copies): Promise<void> {
    while (copies.unconfirmed > 0) {
      if (await this.nextEvent(this.#confirmTimeoutMs)) continue

      copies.failure ??= this.confirmTimedOut()
      return
    }
  }

  confirmTimedOut(): FenbuError {
    return mqClientError(
      'MQ_UNCONFIRMED',
      `the broker confirmed no copy for ${this.#confirmTimeoutMs} ms; it may have blocked publishers`,
    )
  }
}
