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

  static readonly #DRAIN_SIGNAL: PropertyDescriptor & ThisType<CallView> = {
    enumerable: true,
    configurable: true,
    get() {
      return this.#call.drainSignal
    },
  }

  declare readonly signal: AbortSignal
  declare readonly drainSignal: AbortSignal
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
  /** The call keeps it up to date. Defining a getter would cost more than all other fields. */
  deadline: number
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
    this.deadline = call.deadline
    this.remainingMs = () => call.remainingMs()
    this.#call = call
    Object.defineProperty(this, 'signal', CallView.#SIGNAL)
    Object.defineProperty(this, 'drainSignal', CallView.#DRAIN_SIGNAL)
  }
}
