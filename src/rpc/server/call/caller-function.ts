import type { FenbuError } from '../../../base/index.ts'
import type { Connection } from '../../../host/index.ts'
import type { DependentCall } from '../../call-context.ts'
import {
  argumentsWith,
  asExecuted,
  CALLBACKS_PER_CALL_MAX,
  CALLBACKS_PER_CONNECTION_MAX,
  type Codec,
  encodeCallbackBody,
  encodeFrame,
  FRAMES,
  type Frame,
  type ProvidedMethod,
  replyError,
  rpcError,
} from '../../core/index.ts'
import type { ServerCall } from './server-call.ts'

/** Callbacks of all calls of a connection that are not answered. */
export interface CallbackCount {
  outstanding: number
}

/** Where callbacks of a call are written. */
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
 * Functions of a caller as the handler of one call has them: each runs the function where the caller is, and gives
 * what that returned. They end with the call.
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

  /** The arguments as the handler gets them. Throws `RPC_BODY_INVALID`. */
  insert(wireArgs: readonly unknown[]): readonly unknown[] {
    const args = argumentsWith(wireArgs, (index) => this.#functionAt(index))
    this.#call.attach(this)
    return args
  }

  /** Throws `RPC_PROTOCOL_VIOLATION` for an answer that nobody waits for. */
  replied({ callId, flags, fields }: Frame<'REPLY'>): void {
    const { codec } = this.#route
    const failed = (flags & FRAMES.REPLY.flags.failed) !== 0
    const error = failed ? replyError(fields, codec) : undefined
    const pending = this.#pending.get(fields.callback)
    if (pending === undefined)
      throw rpcError(
        'RPC_PROTOCOL_VIOLATION',
        `REPLY to callback ${fields.callback} of call ${callId}, which waits for none`,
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

  /** The caller gave up, its connection is lost, or the deadline passed. */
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
      // A handler that does not wait for it need not hear that it failed, and must not end the process by that.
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
        `${what}: ${this.#pending.size} callbacks of this call wait for their answers; at most ${CALLBACKS_PER_CALL_MAX} may`,
      )
    const { outstanding } = this.#route.count
    if (outstanding >= CALLBACKS_PER_CONNECTION_MAX)
      throw rpcError(
        'RPC_CALLBACK_LIMIT',
        `${what}: ${outstanding} callbacks to ${this.#call.peer} wait for their answers; at most ${CALLBACKS_PER_CONNECTION_MAX} may`,
      )
  }

  get #name(): string {
    return `${this.#call.service}.${this.#call.method}`
  }
}

/** Throws `RPC_CALLBACKS_UNSUPPORTED` unless the method may be called so. */
export function checkFunctions(
  { name, service, needsFunction }: ProvidedMethod,
  hasFunctions: boolean,
): void {
  if (!hasFunctions && needsFunction)
    throw rpcError(
      'RPC_CALLBACKS_UNSUPPORTED',
      `${service.service}.${name} needs a function of its caller, which this call does not bring; HTTP cannot`,
    )
}
