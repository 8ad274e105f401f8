import { abortableWait } from '../../platform/base/index.ts'
import { nodeUnrefTimers } from '../../platform/host/index.ts'
import { warn } from '../../platform/telemetry/index.ts'

/** The effect of `ack`, and of `nack` or `reject` with and without `requeue`. */
export type Decision = 'ack' | 'requeue' | 'reject'

/** Time after which a missing acknowledgement is reported, in ms. */
const ACK_WARNING_MS = 60_000

/** The application's decision about one delivery. The first one counts, and takes effect when the handlers have ended. */
export class Settlement {
  decision: Decision | undefined
  /** Set when the transport has acknowledged the message, so that a decision comes too late. */
  isAcknowledged = false
  readonly #where: string
  #decided: (() => void) | undefined

  constructor(where: string) {
    this.#where = where
  }

  decide(decision: Decision): void {
    if (this.decision !== undefined) return
    this.decision = decision
    this.#decided?.()
    if (this.isAcknowledged && decision !== 'ack')
      warnOfTransport(
        `${this.#where}: nack or reject had no effect, because the message was acknowledged when its handler returned; await the work in the handler, or set noAck: false if the message is an event`,
      )
  }

  /** Waits for a decision that has not been made yet. Rejects with the signal's reason. */
  wait(pattern: string, signal: AbortSignal): Promise<void> {
    return abortableWait<void>(signal, (resolve) => {
      this.#decided = resolve
      const problem = `${this.#where}: an event ${pattern} is unacknowledged ${ACK_WARNING_MS} ms after its handler returned, and counts against concurrency; call ack, nack or reject on every path, or remove noAck: false`
      const timer = nodeUnrefTimers.after(ACK_WARNING_MS, () => warnOfTransport(problem))
      return () => timer.cancel()
    })
  }
}

export function warnOfTransport(problem: string): void {
  warn(problem, { type: 'FenbuConsumer' })
}
