import { rpcError } from '../../core/index.ts'
import type { Multiplexer } from '../../transport/multiplexer.ts'
import { StreamReader } from '../../transport/stream-reader.ts'
import type { Attempt } from './attempt.ts'
import type { Attempts } from './attempts.ts'
import { streamUnread, UNREAD_MS_MAX } from './call-errors.ts'
import type { Request } from './request.ts'
import { Upload } from './upload.ts'

/** The call that the streams belong to. */
export interface StreamingCall {
  /** True once the caller has started iterating. */
  isReading(): boolean
  /** Sets the call's timer, which then calls `check` while a stream is open. */
  wakeAt(atMs: number): void
  abort(reason: unknown): void
  /** The caller has stopped reading the response. */
  readerStopped(): void
  /** The source of the upload has failed. */
  uploadFailed(error: unknown): void
}

/** The upload and the response stream of a call, with their deadline. A call that has neither needs none. */
export class CallStreams {
  /** Reader of the response stream. Undefined while there is only an upload. */
  messages: StreamReader | undefined
  readonly #call: StreamingCall
  readonly #request: Request
  readonly #attempts: Attempts
  #upload: Upload | undefined
  /** Undefined until the newest attempt opens a stream. */
  #openedMs: number | undefined
  /** Undefined until any attempt opens a stream. */
  #deadlineMs: number | undefined

  constructor(call: StreamingCall, request: Request, attempts: Attempts) {
    this.#call = call
    this.#request = request
    this.#attempts = attempts
    if (request.upload === undefined) return

    const uploadEnded = (): void => attempts.newest?.uploadEnded()
    this.#upload = new Upload(request.upload, { uploadEnded, uploadFailed: call.uploadFailed })
  }

  /** True if the newest attempt has an open stream. */
  get isOpen(): boolean {
    return this.#openedMs !== undefined
  }

  /** True once messages were sent or received. The call cannot be retried then. */
  get isIrrevocable(): boolean {
    return this.#upload?.started === true || (this.messages?.received ?? 0) > 0
  }

  /** The current deadline: that of the request until a stream is open, then that of the stream. */
  get deadlineMs(): number {
    if (this.#deadlineMs === undefined) return this.#request.deadlineMs

    // The parent's deadline moves when it opens a stream of its own, as when it forwards this one.
    return Math.min(this.#deadlineMs, this.#request.parent?.deadline ?? Number.POSITIVE_INFINITY)
  }

  /** The provider has responded with a stream. After a retry, the new reader takes over from the earlier one. */
  responded(attempt: Attempt, multiplexer: Multiplexer, callId: number, nowMs: number): void {
    this.#opened(attempt, nowMs)
    const owner = { readsAhead: true, stopped: this.#call.readerStopped }
    this.messages = new StreamReader(multiplexer, callId, owner, this.messages)
    this.#arm()
  }

  /** The provider has granted credit for the upload. Throws `RPC_PROTOCOL_VIOLATION` if there is none. */
  granted(attempt: Attempt, multiplexer: Multiplexer, callId: number, bytes: number, nowMs: number): void {
    const upload = this.#upload
    if (upload === undefined)
      throw rpcError('RPC_PROTOCOL_VIOLATION', `CREDIT for call ${callId}, which sends no stream`)

    if (!upload.started) {
      this.#opened(attempt, nowMs)
      this.#arm()
    }
    upload.granted(multiplexer, callId, bytes)
  }

  /** Counts an attempt whose stream has stayed open as a success, and cancels a stream that the caller does not read. */
  check(nowMs: number): void {
    const attempt = this.#attempts.newest
    if (attempt !== undefined && nowMs >= attempt.establishAtMs) attempt.establish(nowMs)
    if (nowMs < this.#checkAtMs) this.#arm()
    else this.#call.abort(streamUnread(this.#request))
  }

  /** Restores the call's deadline for a new attempt. */
  reset(): void {
    this.#openedMs = undefined
    if (this.#deadlineMs !== undefined) this.#deadlineMs = this.#request.deadlineMs
  }

  stopUpload(): void {
    this.#upload?.stop()
  }

  /** Stops the upload, and leaves its release to the caller. */
  takeUpload(): Upload | undefined {
    const upload = this.#upload
    upload?.stop()
    this.#upload = undefined
    return upload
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

  /** The time at which to check that the caller is reading, in monotonic ms. */
  get #checkAtMs(): number {
    if (this.messages === undefined || this.#call.isReading() || this.#openedMs === undefined)
      return this.deadlineMs
    return this.#openedMs + UNREAD_MS_MAX
  }

  /** Switches from the call's timeout to the stream's. */
  #opened(attempt: Attempt, nowMs: number): void {
    if (this.#openedMs !== undefined) return
    this.#openedMs = nowMs
    attempt.streamOpened(nowMs)
    this.#deadlineMs = nowMs + this.#request.streamTimeoutMs
  }

  #arm(): void {
    const establishAtMs = this.#attempts.newest?.establishAtMs ?? Number.POSITIVE_INFINITY
    this.#call.wakeAt(Math.min(this.#checkAtMs, establishAtMs))
  }
}
