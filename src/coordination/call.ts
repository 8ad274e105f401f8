import { isFenbuError } from '../platform/base/index.ts'
import type { ByteReader, ByteWriter } from '../platform/bytes/index.ts'
import { encodeRequest, type Request } from './request.ts'

/** One request of the application, until its reply or failure. */
export interface Call {
  /** `create /a`, for error messages. */
  readonly what: string
  /** A failed read had no effect, whether or not the server received it. */
  readonly readOnly: boolean
  readonly deadlineMs: number
  readonly timeoutMs: number
  /** Size that counts against the limits until the reply arrives. */
  readonly bytes: number
  readonly xid: number
  /** The encoded frame while it waits for a connection. */
  frame: Uint8Array | undefined
  sentMs: number
  /** Number of connections that it was sent over. */
  attempts: number
  /** True once the caller has a result. A late reply is only used to keep the order. */
  readonly settled: boolean
  /** Handles the reply, whose body is in the reader if `error` is 0. An abandoned call sets no watch. */
  replied(error: number, reader: ByteReader): void
  fail(error: unknown): void
  /** Encodes the frame again, for a retry on another connection. */
  encodeAgain(scratch: ByteWriter): void
}

/** The properties of a call that are fixed when its frame is encoded. */
export interface CallStart {
  readonly xid: number
  readonly bytes: number
  readonly timeoutMs: number
  readonly deadlineMs: number
  readonly signal: AbortSignal | undefined
  /** Called when the application aborts the call. */
  aborted(): void
}

/** A call that settles a promise. */
export class RequestCall<Fields, Result> implements Call {
  readonly what: string
  readonly readOnly: boolean
  readonly deadlineMs: number
  readonly timeoutMs: number
  readonly bytes: number
  readonly xid: number
  frame: Uint8Array | undefined
  sentMs = 0
  attempts = 0
  settled = false
  readonly #request: Request<Fields, Result>
  readonly #signal: AbortSignal | undefined
  readonly #resolve: (result: Result) => void
  readonly #reject: (error: unknown) => void
  readonly #onAbort: (() => void) | undefined

  constructor(
    request: Request<Fields, Result>,
    start: CallStart,
    resolve: (result: Result) => void,
    reject: (error: unknown) => void,
  ) {
    this.what = request.what
    this.readOnly = request.operation.kind !== 'write'
    this.deadlineMs = start.deadlineMs
    this.timeoutMs = start.timeoutMs
    this.bytes = start.bytes
    this.xid = start.xid
    this.#request = request
    this.#signal = start.signal
    this.#resolve = resolve
    this.#reject = reject
    if (!start.signal) return
    this.#onAbort = () => {
      this.fail(start.signal?.reason)
      start.aborted()
    }
    start.signal.addEventListener('abort', this.#onAbort, { once: true })
  }

  replied(error: number, reader: ByteReader): void {
    if (this.settled) {
      this.#request.answeredLate?.()
      return
    }

    this.#settle()
    try {
      this.#resolve(this.#request.result(error, reader))
    } catch (cause) {
      this.#reject(cause)
      // After a malformed body, nothing else on this connection can be trusted.
      if (isFenbuError(cause) && cause.code.startsWith('BYTES_')) throw cause
    }
  }

  fail(error: unknown): void {
    if (this.settled) return
    this.#settle()
    this.#reject(error)
  }

  encodeAgain(scratch: ByteWriter): void {
    encodeRequest(scratch, this.#request, this.xid)
    this.frame = scratch.copyAndReset()
  }

  #settle(): void {
    this.settled = true
    if (this.#onAbort) this.#signal?.removeEventListener('abort', this.#onAbort)
  }
}
