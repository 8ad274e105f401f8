import { assert } from '../../../platform/base/index.ts'
import { CALL_ID_MAX } from '../wire/frame-codec.ts'
import { CallTable } from './call-table.ts'

/** The field that a connection sets on a call. */
export interface WrittenCall {
  /** Offset of the call's frame in the connection's byte stream. */
  writtenAt: number
}

/** The calls of a lost connection. */
export interface LostCalls<Call> {
  /** Calls whose bytes never left this process. They did not run. */
  readonly unsent: readonly Call[]
  /** Calls that may or may not have run. */
  readonly sent: readonly Call[]
}

/**
 * The client's table of pending calls on one connection. It matches responses to calls, and determines which calls did
 * not run after GOAWAY or a lost connection.
 */
export class ClientCalls<Call extends WrittenCall> {
  readonly #pending: CallTable<Call> = new CallTable<Call>()
  readonly #max: number
  #nextId = 1
  #lastAccepted = CALL_ID_MAX

  /** `max` is the server's limit on concurrent calls. */
  constructor(max: number) {
    this.#max = max
  }

  get size(): number {
    return this.#pending.size
  }

  get full(): boolean {
    return this.#pending.size >= this.#max
  }

  /** True if no call may be opened, after GOAWAY or when the ids have run out. */
  get closing(): boolean {
    return this.#lastAccepted !== CALL_ID_MAX || this.#nextId > CALL_ID_MAX
  }

  /** Assigns an id to a call whose frame will be written at `offset` of the byte stream. */
  open(call: Call, offset: number): number {
    assert(!this.closing, 'a closing connection opens no calls')
    const id = this.#nextId++
    call.writtenAt = offset
    this.#pending.set(id, call)
    return id
  }

  /** Returns a pending call. */
  get(callId: number): Call | undefined {
    return this.#pending.get(callId)
  }

  /** Returns all pending calls. */
  all(): Call[] {
    return this.#pending.entries().map(([, call]) => call)
  }

  /** Removes and returns a call. Returns undefined if it is already settled. */
  settle(callId: number): Call | undefined {
    const call = this.#pending.get(callId)
    if (call !== undefined) this.#pending.delete(callId)
    return call
  }

  /** True if this id was issued. A response to any other id is a protocol violation; a late response is not. */
  issued(callId: number): boolean {
    return callId < this.#nextId
  }

  /** Handles GOAWAY: removes and returns the calls above `lastAccepted`, which did not run. */
  goAway(lastAccepted: number): Call[] {
    this.#lastAccepted = Math.min(this.#lastAccepted, lastAccepted, CALL_ID_MAX - 1)
    const refused: Call[] = []
    for (const [id, call] of this.#pending.entries()) {
      if (id <= this.#lastAccepted) continue
      this.#pending.delete(id)
      refused.push(call)
    }
    return refused
  }

  /** Handles the loss of the connection after `sentBytes` bytes were handed to the operating system. */
  lost(sentBytes: number): LostCalls<Call> {
    const unsent: Call[] = []
    const sent: Call[] = []
    for (const [, call] of this.#pending.entries()) (call.writtenAt >= sentBytes ? unsent : sent).push(call)
    this.#pending.clear()
    return { unsent, sent }
  }
}
