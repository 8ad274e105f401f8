import { AsyncResource } from 'node:async_hooks'
import type { Multiplexer } from '../../transport/multiplexer.ts'
import { StreamWriter, type WriterOwner } from '../../transport/stream-writer.ts'

/** What a stream of the caller means for its call. */
export interface UploadingCall {
  uploadEnded(): void
  uploadFailed(error: unknown): void
}

/** The stream that a caller gave as its last argument. Nothing of it is asked for before the handler takes the call. */
export class Upload implements WriterOwner {
  readonly #source: AsyncIterable<unknown>
  readonly #call: UploadingCall
  /** The source belongs to whoever made the call, not to the connection that asks it. */
  readonly #scope = new AsyncResource('FenbuUpload', { requireManualDestroy: false })
  #messages: StreamWriter | undefined

  constructor(source: AsyncIterable<unknown>, call: UploadingCall) {
    this.#source = source
    this.#call = call
  }

  /** The source was asked for something: it cannot be sent again. */
  get started(): boolean {
    return this.#messages !== undefined
  }

  /** CREDIT came; the first says that the handler takes the call. Throws `RPC_PROTOCOL_VIOLATION`. */
  granted(multiplexer: Multiplexer, callId: number, bytes: number): void {
    if (this.#messages !== undefined) {
      this.#messages.granted(bytes)
      return
    }
    this.#messages = new StreamWriter(multiplexer, callId, this.#source, 0, this)
    this.#messages.granted(bytes)
    this.#messages.start()
  }

  /** Nobody wants the rest. */
  stop(): void {
    this.#messages?.stop()
  }

  run<Result>(action: () => Result): Result {
    return this.#scope.runInAsyncScope(action)
  }

  /** How long a call may wait is its own deadline. */
  stalled(): void {}

  ended(): void {
    this.#call.uploadEnded()
  }

  failed(error: unknown): void {
    this.#call.uploadFailed(error)
  }

  finished(): void {}
}
