import { AsyncContext } from '../../../async-context/index.ts'
import type { Multiplexer } from '../../transport/multiplexer.ts'
import { StreamWriter, type WriterOwner } from '../../transport/stream-writer.ts'

/** The events that an upload reports to its call. */
export interface UploadingCall {
  uploadEnded(): void
  uploadFailed(error: unknown): void
}

/**
 * Sends the stream that the caller passed as the last argument. The source is not read before the handler has accepted
 * the call.
 */
export class Upload implements WriterOwner {
  readonly #source: AsyncIterable<unknown>
  readonly #call: UploadingCall
  /** The source runs in the caller's async context, not in that of the connection. */
  readonly #context = AsyncContext.current()
  #messages: StreamWriter | undefined

  constructor(source: AsyncIterable<unknown>, call: UploadingCall) {
    this.#source = source
    this.#call = call
  }

  /** True once the source has been read. The upload cannot be repeated then. */
  get started(): boolean {
    return this.#messages !== undefined
  }

  /** Handles CREDIT. The first one means that the handler has accepted the call. Throws `RPC_PROTOCOL_VIOLATION`. */
  granted(multiplexer: Multiplexer, callId: number, bytes: number): void {
    if (this.#messages !== undefined) {
      this.#messages.granted(bytes)
      return
    }
    this.#messages = new StreamWriter(multiplexer, callId, this.#source, 0, this)
    this.#messages.granted(bytes)
    this.#messages.start()
  }

  /** Stops reading the source. */
  stop(): void {
    this.#messages?.stop()
  }

  run<Result>(action: () => Result): Result {
    return this.#context.resume(action)
  }

  /** An upload has no stall timeout; the call's deadline bounds it. */
  stalled(): void {}

  ended(): void {
    this.#call.uploadEnded()
  }

  failed(error: unknown): void {
    this.#call.uploadFailed(error)
  }

  finished(): void {}
}
