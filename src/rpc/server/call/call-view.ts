import type { CurrentCall } from '../../call-context.ts'
import type { Metadata } from '../../core/index.ts'

/** The documented part of a call, in own properties, so that a handler can copy or log it. */
export class CallView implements CurrentCall {
  /** A signal costs more than the rest of a call. One getter for all views lets them share their hidden class. */
  static readonly #SIGNAL: PropertyDescriptor & ThisType<CallView> = {
    enumerable: true,
    configurable: true,
    get() {
      return this.#call.signal
    },
  }
  /** It changes when the call opens a stream, or works for a later caller with the same idempotency key. */
  static readonly #DEADLINE: PropertyDescriptor & ThisType<CallView> = {
    enumerable: true,
    configurable: true,
    get() {
      return this.#call.deadline
    },
  }

  declare readonly deadline: number
  declare readonly signal: AbortSignal
  readonly service: string
  readonly method: string
  readonly group: string
  readonly version: string
  readonly attempt: number
  readonly idempotent: boolean
  readonly metadata: Metadata
  readonly idempotencyKey: string | undefined
  readonly principal: string | undefined
  readonly peer: string
  readonly remainingMs: () => number
  readonly #call: CurrentCall

  constructor(call: CurrentCall) {
    this.service = call.service
    this.method = call.method
    this.group = call.group
    this.version = call.version
    this.attempt = call.attempt
    this.idempotent = call.idempotent
    this.metadata = call.metadata
    this.idempotencyKey = call.idempotencyKey
    this.principal = call.principal
    this.peer = call.peer
    this.remainingMs = () => call.remainingMs()
    this.#call = call
    Object.defineProperty(this, 'signal', CallView.#SIGNAL)
    Object.defineProperty(this, 'deadline', CallView.#DEADLINE)
  }
}
