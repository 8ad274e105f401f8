import type { WriterOwner } from '../../transport/stream-writer.ts'
import type { ConnectionCall } from './connection-call.ts'

/** The events that a response stream reports to its connection. */
export interface AnsweringConnection {
  stalled(call: ConnectionCall, waiting: boolean): void
  /** Every message was sent. */
  streamEnded(call: ConnectionCall): void
  /** The handler's iterator failed. */
  streamFailed(call: ConnectionCall, error: unknown): void
  /** The handler has ended. */
  streamFinished(call: ConnectionCall): void
}

/** Connects a response stream's writer to its call. */
export class StreamAnswer implements WriterOwner {
  readonly #call: ConnectionCall
  readonly #connection: AnsweringConnection

  constructor(call: ConnectionCall, connection: AnsweringConnection) {
    this.#call = call
    this.#connection = connection
  }

  stalled(waiting: boolean): void {
    this.#connection.stalled(this.#call, waiting)
  }

  ended(): void {
    this.#connection.streamEnded(this.#call)
  }

  failed(error: unknown): void {
    this.#connection.streamFailed(this.#call, error)
  }

  finished(): void {
    this.#connection.streamFinished(this.#call)
  }
}
