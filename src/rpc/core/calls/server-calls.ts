import type { FenbuError } from '../../../platform/base/index.ts'
import { rpcError } from '../errors/errors.ts'
import { CallTable } from './call-table.ts'

export type AdmitResult = 'accepted' | 'overloaded' | 'draining'

/**
 * The server's table of calls on one connection. A cancelled call counts as in flight until its handler ends, so a peer
 * cannot exceed the limit by calling and cancelling in a loop. Only an open stream is finished when it is cancelled.
 */
export class ServerCalls<Call> {
  readonly #running: CallTable<Call> = new CallTable<Call>()
  readonly #max: number
  #lastCallId = 0
  #inFlight = 0
  #draining = false

  constructor(max: number) {
    this.#max = max
  }

  /** Number of handlers that have not ended. */
  get inFlight(): number {
    return this.#inFlight
  }

  get draining(): boolean {
    return this.#draining
  }

  /** Decides whether to accept a call. Throws `RPC_PROTOCOL_VIOLATION` unless ids increase. */
  admit(callId: number): AdmitResult {
    if (callId <= this.#lastCallId)
      throw violation(`call id ${callId} after ${this.#lastCallId}: ids must increase`)
    this.#lastCallId = callId
    if (this.#draining) return 'draining'
    return this.#inFlight >= this.#max ? 'overloaded' : 'accepted'
  }

  /** Returns a call that has neither ended nor been cancelled. */
  get(callId: number): Call | undefined {
    return this.#running.get(callId)
  }

  /**
   * True if the client may have used this id. A frame for any other id is a protocol violation; a late frame is not.
   */
  known(callId: number): boolean {
    return callId <= this.#lastCallId
  }

  start(callId: number, call: Call): void {
    this.#running.set(callId, call)
    this.#inFlight++
  }

  /** Cancels and returns a call. Returns undefined if it has ended or never existed. */
  cancel(callId: number): Call | undefined {
    const call = this.#running.get(callId)
    this.#running.delete(callId)
    return call
  }

  /** Records the end of a handler. Returns true if the response must still be sent. */
  finish(callId: number): boolean {
    this.#inFlight--
    return this.#running.delete(callId)
  }

  /** Stops accepting calls and returns the last call id seen. */
  drain(): number {
    this.#draining = true
    return this.#lastCallId
  }

  /** Removes and returns all calls, after the connection was lost. */
  abandon(): Call[] {
    const calls = this.#running.entries().map(([, call]) => call)
    this.#running.clear()
    return calls
  }
}

function violation(message: string): FenbuError {
  return rpcError('RPC_PROTOCOL_VIOLATION', message)
}
