import { coordinationError } from '../protocols/zookeeper/index.ts'
import type { Call } from './call.ts'

/** Limit on the request bytes of the pending calls. */
const BYTES_MAX = 64 * 1024 * 1024

/**
 * A client's pending calls: those sent, whose replies arrive in the same order, and those that wait for a connection.
 * Their total is bounded in number and bytes.
 */
export class CallQueue {
  readonly #callsMax: number
  #sent: Call[] = []
  #sentHead = 0
  #waiting: Call[] = []
  #bytes = 0

  constructor(callsMax: number) {
    this.#callsMax = callsMax
  }

  get size(): number {
    return this.#sent.length - this.#sentHead + this.#waiting.length
  }

  get sentCount(): number {
    return this.#sent.length - this.#sentHead
  }

  /** Send time of the oldest unanswered call. */
  get oldestSentMs(): number | undefined {
    return this.#sent[this.#sentHead]?.sentMs
  }

  /** Throws `COORDINATION_TOO_MANY_IN_FLIGHT` if another call would exceed a limit. */
  checkCapacity(what: string): void {
    if (this.size < this.#callsMax && this.#bytes < BYTES_MAX) return
    throw coordinationError(
      'COORDINATION_TOO_MANY_IN_FLIGHT',
      `${what}: ${this.size} calls of ${this.#bytes} bytes are in flight; allowed: ${this.#callsMax} calls, ${BYTES_MAX} bytes`,
    )
  }

  addSent(call: Call): void {
    this.#bytes += call.bytes
    this.#sent.push(call)
  }

  addWaiting(call: Call): void {
    this.#bytes += call.bytes
    this.#waiting.push(call)
  }

  /** The call that the next reply belongs to. */
  get nextSent(): Call | undefined {
    return this.#sent[this.#sentHead]
  }

  /** Removes the oldest sent call, whose reply has arrived. */
  shiftSent(): void {
    const call = this.#sent[this.#sentHead]
    if (call === undefined) return
    this.#sentHead++
    this.#bytes -= call.bytes
    if (this.#sentHead === this.#sent.length) {
      this.#sent.length = 0
      this.#sentHead = 0
    } else if (this.#sentHead > 1024) {
      this.#sent = this.#sent.slice(this.#sentHead)
      this.#sentHead = 0
    }
  }

  takeSent(): readonly Call[] {
    const taken = this.#sent.slice(this.#sentHead)
    this.#sent = []
    this.#sentHead = 0
    for (const call of taken) this.#bytes -= call.bytes
    return taken
  }

  takeWaiting(): readonly Call[] {
    const taken = this.#waiting
    this.#waiting = []
    for (const call of taken) this.#bytes -= call.bytes
    return taken
  }

  /** Drops waiting calls that were aborted or timed out. */
  dropSettledWaiting(): void {
    const kept = this.#waiting.filter((call) => !call.settled)
    if (kept.length === this.#waiting.length) return
    for (const call of this.#waiting) if (call.settled) this.#bytes -= call.bytes
    this.#waiting = kept
  }

  /** The calls whose deadline has passed. Sent calls stay queued until their reply arrives. */
  *expired(nowMs: number): Generator<Call> {
    for (const calls of [this.#sent.slice(this.#sentHead), this.#waiting])
      for (const call of calls) if (!call.settled && call.deadlineMs <= nowMs) yield call
  }

  /** The earliest deadline among the unsettled calls. */
  nextDeadlineMs(): number | undefined {
    let next: number | undefined
    for (const calls of [this.#sent, this.#waiting])
      for (let i = calls === this.#sent ? this.#sentHead : 0; i < calls.length; i++) {
        const call = calls[i]!
        if (!call.settled && (next === undefined || call.deadlineMs < next)) next = call.deadlineMs
      }
    return next
  }
}
