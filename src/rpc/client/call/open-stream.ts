import type { StreamReader } from '../../transport/stream-reader.ts'
import type { Attempt } from './attempt.ts'
import type { Request } from './request.ts'

/** Time after which an opened stream is cancelled if the caller has not started reading, in ms. */
export const UNREAD_MS_MAX = 60_000

/** The stream state of a call with an upload or a response stream: its deadline and its reader. */
export class OpenStream {
  /** Reader of the response stream. Undefined while there is only an upload. */
  messages: StreamReader | undefined
  readonly #request: Request
  /** Undefined until the newest attempt opens a stream. */
  #openedMs: number | undefined
  #deadlineMs: number

  constructor(request: Request) {
    this.#request = request
    this.#deadlineMs = request.deadlineMs
  }

  /** True if the newest attempt has an open stream. */
  get open(): boolean {
    return this.#openedMs !== undefined
  }

  /** The current deadline: that of the request until a stream is open, then that of the stream. */
  get deadlineMs(): number {
    // The parent's deadline moves when it opens a stream of its own, as when it forwards this one.
    return Math.min(this.#deadlineMs, this.#request.parent?.deadline ?? Number.POSITIVE_INFINITY)
  }

  /** Switches from the call's timeout to the stream's. */
  opened(attempt: Attempt, nowMs: number): void {
    if (this.#openedMs !== undefined) return
    this.#openedMs = nowMs
    attempt.streamOpened(nowMs)
    this.#deadlineMs = nowMs + this.#request.streamTimeoutMs
  }

  /** Restores the call's deadline for a new attempt. */
  reset(): void {
    this.#openedMs = undefined
    this.#deadlineMs = this.#request.deadlineMs
  }

  /** Returns the time at which to check that the caller is reading, in monotonic ms. */
  checkAtMs(reading: boolean): number {
    if (this.messages === undefined || reading || this.#openedMs === undefined) return this.deadlineMs
    return this.#openedMs + UNREAD_MS_MAX
  }

  /** Fails the reader with the error, in its typed form. */
  fail(error: unknown): void {
    const { messages } = this
    const fail = (failure: unknown): void => {
      messages?.fail(failure)
      messages?.detach()
    }
    const { errors, context } = this.#request
    if (errors === undefined) fail(error)
    else context.run(() => errors.deserialize(error, fail))
  }
}
