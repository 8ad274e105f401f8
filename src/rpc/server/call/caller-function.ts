import type { FenbuError } from '../../../platform/base/index.ts'
import type { Codec } from '../../../platform/bytes/codec/index.ts'
import type { Connection } from '../../../platform/host/index.ts'
import type { DependentCall } from '../../call-context.ts'
import {
  argumentsWith,
  asExecuted,
  CALLBACKS_PER_CALL_MAX,
  CALLBACKS_PER_CONNECTION_MAX,
  encodeCallbackBody,
  encodeFrame,
  FRAMES,
  type Frame,
  type ProvidedMethod,
  replyError,
  rpcError,
} from '../../core/index.ts'
import type { ServerCall } from './server-call.ts'

/** Number of pending callbacks on a connection. */
export interface CallbackCount {
  outstanding: number
}

/** The connection and call id to which callbacks are written. */
export interface CallbackRoute {
  readonly connection: Connection
  readonly callId: number
  readonly codec: Codec
  readonly count: CallbackCount
}

interface Pending {
  resolve(value: unknown): void
  reject(error: FenbuError): void
}

/**
 * Creates the stubs that a handler receives for function arguments. A stub runs the function in the caller's process
 * and resolves with its result. The stubs expire with the call.
 */
export class CallerFunctions implements DependentCall {
  readonly #call: ServerCall
  readonly #route: CallbackRoute
  readonly #pending = new Map<number, Pending>()
  #lastCallback = 0
  #ended = false

  constructor(call: ServerCall, route: CallbackRoute) {
    this.#call = call
    this.#route = route
  }

  /** Returns the arguments with stubs for the functions. Throws `RPC_BODY_INVALID`. */
  insert(wireArgs: readonly unknown[]): readonly unknown[] {
    const args = argumentsWith(wireArgs, (index) => this.#functionAt(index))
    this.#call.attach(this)
    return args
  }

  /** Handles REPLY. Throws `RPC_PROTOCOL_VIOLATION` if no such callback is pending. */
  replied({ callId, flags, fields }: Frame<'REPLY'>): void {
    const { codec } = this.#route
    const failed = (flags & FRAMES.REPLY.flags.failed) !== 0
    const error = failed ? replyError(fields, codec) : undefined
    const pending = this.#pending.get(fields.callback)
    if (pending === undefined)
      throw rpcError(
        'RPC_PROTOCOL_VIOLATION',
        `REPLY to callback ${fields.callback} of call ${callId}, which is not pending`,
      )
    this.#pending.delete(fields.callback)
    this.#route.count.outstanding--
    if (error !== undefined) {
      pending.reject(error)
      return
    }
    let value: unknown
    try {
      value = codec.decode(fields.value, 0, fields.value.length)
    } catch (cause) {
      pending.reject(asExecuted(cause))
      return
    }
    pending.resolve(value)
  }

  /** The caller cancelled, its connection was lost, or the deadline passed. */
  abort(reason: FenbuError): void {
    this.#end(reason)
  }

  /** The handler has ended. */
  end(): void {
    if (this.#ended) return
    this.#end(
      rpcError('RPC_CALLBACK_ENDED', `${this.#name} ended before its caller had answered the callback`, {
        outcome: 'unknown',
      }),
    )
  }

  #end(reason: FenbuError): void {
    this.#ended = true
    this.#call.detach(this)
    this.#route.count.outstanding -= this.#pending.size
    const pending = [...this.#pending.values()]
    this.#pending.clear()
    for (const one of pending) one.reject(reason)
  }

  #functionAt(index: number): (...args: unknown[]) => Promise<unknown> {
    return (...args) => {
      const promise = new Promise<unknown>((resolve, reject) => this.#send(index, args, { resolve, reject }))
      // A handler need not await a callback. An unhandled rejection must not crash the process.
      promise.catch(() => {})
      return promise
    }
  }

  #send(index: number, args: readonly unknown[], pending: Pending): void {
    const { connection, callId, codec, count } = this.#route
    this.#check(index)
    const body = encodeCallbackBody(codec, args)
    const callback = ++this.#lastCallback
    this.#pending.set(callback, pending)
    count.outstanding++
    encodeFrame(connection.writer, 'CALLBACK', callId, 0, { callback, index: index, args: body })
  }

  #check(index: number): void {
    const what = `argument ${index + 1} of ${this.#name}`
    if (this.#ended) throw rpcError('RPC_CALLBACK_ENDED', `${what} was called after that call had ended`)
    if (this.#pending.size >= CALLBACKS_PER_CALL_MAX)
      throw rpcError(
        'RPC_CALLBACK_LIMIT',
        `${what}: ${this.#pending.size} callbacks of this call are pending; the limit is ${CALLBACKS_PER_CALL_MAX}`,
      )
    const { outstanding } = this.#route.count
    if (outstanding >= CALLBACKS_PER_CONNECTION_MAX)
      throw rpcError(
        'RPC_CALLBACK_LIMIT',
        `${what}: ${outstanding} callbacks to ${this.#call.peer} are pending; the limit is ${CALLBACKS_PER_CONNECTION_MAX}`,
      )
  }

  get #name(): string {
    return `${this.#call.service}.${this.#call.method}`
  }
}

/** Throws `RPC_CALLBACKS_UNSUPPORTED` if the method requires a function and the call has none. */
export function checkFunctions(
  { name, service, needsFunction }: ProvidedMethod,
  hasFunctions: boolean,
): void {
  if (!hasFunctions && needsFunction)
    throw rpcError(
      'RPC_CALLBACKS_UNSUPPORTED',
      `${service.service}.${name} requires a function argument, which this call does not pass; HTTP calls cannot pass one`,
    )
}
