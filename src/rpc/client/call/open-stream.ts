import type { StreamReader } from '../../transport/stream-reader.ts'
import type { Attempt } from './attempt.ts'
import type { Request } from './request.ts'

/** A stream that nobody has begun to read by then is ended, ms after it was opened. */
export const UNREAD_MS_MAX = 60_000

/** A call of which a stream is open, from either side: how long it may live, and what it was answered with. */
export class OpenStream {
  /** What the call is answered with; undefined while only its caller sends a stream. */
  messages: StreamReader | undefined
  readonly #request: Request
  /** Undefined while the newest attempt has opened none. */
  #openedMs: number | undefined
  #deadlineMs: number

  constructor(request: Request) {
    this.#request = request
    this.#deadlineMs = request.deadlineMs
  }

  /** Of the newest attempt. */
  get open(): boolean {
    return this.#openedMs !== undefined
  }

  /** Where the deadline of the call lies now: that of the request, until a stream is open. */
  get deadlineMs(): number {
    return this.#deadlineMs
  }

  /** A stream of the attempt is open: from now on its life is bounded, not the time to the answer. */
  opened(attempt: Attempt, nowMs: number): void {
    if (this.#openedMs !== undefined) return
    this.#openedMs = nowMs
    attempt.openedMs = nowMs
    const { streamTimeoutMs, parent } = this.#request
    this.#deadlineMs = Math.min(nowMs + streamTimeoutMs, parent?.deadline ?? Number.POSITIVE_INFINITY)
  }

  /** Another attempt begins, and has the time of the call. */
  reset(): void {
    this.#openedMs = undefined
    this.#deadlineMs = this.#request.deadlineMs
  }

  /** When to look whether somebody reads, monotonic ms; `taken`: somebody does. */
  checkAtMs(reading: boolean): number {
    if (this.messages === undefined || reading || this.#openedMs === undefined) return this.#deadlineMs
    return this.#openedMs + UNREAD_MS_MAX
  }

  /** Tells the reader. */
  fail(error: unknown): void {
    const { messages } = this
    const fail = (failure: unknown): void => {
      messages?.fail(failure)
      messages?.detach()
    }
    const { errors } = this.#request
    if (errors === undefined) fail(error)
    else errors.deserialize(error, fail)
  }
}
