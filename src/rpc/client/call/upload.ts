import type { Multiplexer } from '../../transport/multiplexer.ts'
import { OwnedStream, wasRead } from '../../transport/owned-stream.ts'
import { alreadyRead, destroyStreamsIn } from '../../transport/stream-kinds.ts'
import { StreamReader } from '../../transport/stream-reader.ts'
import { StreamWriter, type WriterOwner } from '../../transport/stream-writer.ts'
import { type Call, sourceOf } from './call.ts'
import type { Request } from './request.ts'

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
  readonly #source: OwnedStream
  /** True if the call's interceptors own the source. They may pass it to another call while it is unread. */
  readonly #isBorrowed: boolean
  readonly #call: UploadingCall
  #messages: StreamWriter | undefined

  constructor(source: AsyncIterable<unknown>, call: UploadingCall) {
    this.#isBorrowed = source instanceof OwnedStream
    // The source runs in the caller's async context, not in that of the connection.
    this.#source = source instanceof OwnedStream ? source : OwnedStream.ofUpload(source)
    this.#source.onFailure = (error) => call.uploadFailed(error)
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

  /** Closes a source that was never read, after the call has ended. */
  release(): void {
    if (!this.#isBorrowed) this.#source.release()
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

/** Returns the last argument if it is an async iterable. */
export function uploadOf(args: readonly unknown[]): AsyncIterable<unknown> | undefined {
  const last = args[args.length - 1]
  return typeof last === 'object' && last !== null && Symbol.asyncIterator in last
    ? (last as AsyncIterable<unknown>)
    : undefined
}

/** Throws for an upload that has had a reader, because the handler would take the rest for the whole stream. */
export function checkUnread(upload: AsyncIterable<unknown>): void {
  const source = upload instanceof OwnedStream ? upload.unreadSource : upload
  if (source === undefined) return

  const messages = sourceOf(source as Call<unknown>)?.messages
  const isReadResult = messages instanceof StreamReader && messages.wasRead
  if (isReadResult || wasRead(source)) throw alreadyRead('not-executed')
}

/** Returns the request for a fallback, after its upload was read. Reading it again fails instead of missing messages. */
export function withSentUpload(request: Request): Request {
  const values = request.originalArgs.slice(0, -1)
  return { ...request, originalArgs: [...values, OwnedStream.ofUpload(request.upload!)] }
}

/** Closes the streams among the arguments of a call that was refused before it started. */
export function releaseArguments(args: unknown): void {
  destroyStreamsIn(args)
  const upload = Array.isArray(args) ? uploadOf(args) : undefined
  if (upload !== undefined && !(upload instanceof OwnedStream)) new OwnedStream(upload).release()
}
