import { randomBytes } from 'node:crypto'
import { AsyncContext } from '../../../platform/async-context/index.ts'
import { FenbuError, subscribed } from '../../../platform/base/index.ts'
import type { Codec } from '../../../platform/bytes/codec/index.ts'
import type { Connection } from '../../../platform/host/index.ts'
import { describedWithStack, warn } from '../../../platform/telemetry/index.ts'
import {
  CALLBACKS_PER_CALL_MAX,
  CALLBACKS_PER_CONNECTION_MAX,
  encodeCallbackBody,
  encodeFrame,
  FRAMES,
  type Frame,
  type FrameFields,
  FUNCTIONS_MAX,
  failedReply,
  type RemoteFailure,
  returnedReply,
  rpcError,
  wireArguments,
} from '../../core/index.ts'
import { hiddenFailureOf, publicFailureOf } from '../../public-failure.ts'

type AnyFunction = (...args: unknown[]) => unknown

/** The function arguments of one call, by argument index. Only the newest attempt may invoke them. */
export class CallerCallbacks {
  /** `service.method`, for messages. */
  readonly name: string
  readonly #args: readonly unknown[]
  readonly #indexes: readonly number[]
  /** Callbacks run in the caller's async context, not in that of the connection. */
  readonly #context = AsyncContext.current()

  /** Returns undefined if no argument is a function. Throws `RPC_VALUE_UNENCODABLE` if there are too many. */
  static from(service: string, method: string, args: readonly unknown[]): CallerCallbacks | undefined {
    // Most calls have none; allocate nothing for them.
    if (!args.some(isFunction)) return undefined
    const name = `${service}.${method}`
    const indexes = args.flatMap((argument, index) => (isFunction(argument) ? [index] : []))
    if (indexes.length > FUNCTIONS_MAX)
      throw rpcError(
        'RPC_VALUE_UNENCODABLE',
        `${name}: ${indexes.length} arguments are functions; the limit is ${FUNCTIONS_MAX}`,
      )
    return new CallerCallbacks(name, args, indexes)
  }

  private constructor(name: string, args: readonly unknown[], indexes: readonly number[]) {
    this.name = name
    this.#args = args
    this.#indexes = indexes
  }

  /** The arguments in their wire form. */
  get wireArgs(): readonly unknown[] {
    return wireArguments(this.#args, this.#indexes)
  }

  has(index: number): boolean {
    return this.#indexes.includes(index)
  }

  run(index: number, args: readonly unknown[]): unknown {
    const callback = this.#args[index] as AnyFunction
    return this.#context.run(() => subscribed(callback(...args)))
  }
}

/** The call that a CALLBACK frame addresses. */
export interface CallbackTarget {
  readonly callbacks: CallerCallbacks | undefined
  readonly finished: boolean
}

/**
 * Runs the callbacks of one connection. They start in arrival order, are limited in number, and each is answered by a
 * REPLY frame.
 */
export class ConnectionCallbacks {
  readonly #connection: Connection
  readonly #codec: Codec
  /** Number of running callbacks by call id. Callbacks of finished calls keep running but no longer count. */
  readonly #running = new Map<number, number>()
  /** Calls whose response has started. No further CALLBACK is valid for them. */
  readonly #answered = new Set<number>()
  #total = 0

  constructor(connection: Connection, codec: Codec) {
    this.#connection = connection
    this.#codec = codec
  }

  /** Handles a CALLBACK frame, possibly for a settled call. Throws `RPC_PROTOCOL_VIOLATION`. */
  called({ callId, fields }: Frame<'CALLBACK'>, call: CallbackTarget | undefined): void {
    if (call === undefined || call.finished) return
    const { callbacks } = call
    if (callbacks?.has(fields.index) !== true || this.#answered.has(callId))
      throw rpcError(
        'RPC_PROTOCOL_VIOLATION',
        `CALLBACK for argument ${fields.index} of call ${callId}: the argument is not a function, or the handler has ended`,
      )
    const running = this.#running.get(callId) ?? 0
    if (running >= CALLBACKS_PER_CALL_MAX || this.#total >= CALLBACKS_PER_CONNECTION_MAX)
      throw rpcError(
        'RPC_PROTOCOL_VIOLATION',
        `too many pending callbacks: ${running} for call ${callId} and ${this.#total} on the connection; the limits are ${CALLBACKS_PER_CALL_MAX} and ${CALLBACKS_PER_CONNECTION_MAX}`,
      )
    this.#running.set(callId, running + 1)
    this.#total++
    let args: unknown
    try {
      args = this.#codec.decode(fields.args, 0, fields.args.length)
      if (!Array.isArray(args))
        throw rpcError('RPC_BODY_INVALID', 'the arguments of a callback must be an array')
    } catch (error) {
      if (!(error instanceof FenbuError)) throw error
      const { code, message } = error
      const failure: RemoteFailure = { code, outcome: 'not-executed', message, details: undefined }
      this.#reply(callId, FAILED, failedReply(fields.callback, failure, this.#codec))
      return
    }
    void this.#run(callId, fields, call, callbacks, args as unknown[])
  }

  /** The response has started, so the handler can invoke no more callbacks. */
  answered(callId: number): void {
    this.#count(callId)
    this.#answered.add(callId)
  }

  /** Drops the state of a settled call. */
  forget(callId: number): void {
    if (this.#running.size > 0) this.#count(callId)
    if (this.#answered.size > 0) this.#answered.delete(callId)
  }

  #count(callId: number): void {
    this.#total -= this.#running.get(callId) ?? 0
    this.#running.delete(callId)
  }

  /** Never rejects, whatever the function does. */
  async #run(
    callId: number,
    { callback, index }: FrameFields<'CALLBACK'>,
    call: CallbackTarget,
    callbacks: CallerCallbacks,
    args: readonly unknown[],
  ): Promise<void> {
    let flags = 0
    let reply: FrameFields<'REPLY'>
    try {
      // Defer until this batch of frames is handled: the function may make calls, abort them or close the client.
      await undefined
      if (call.finished) return
      const value: unknown = await callbacks.run(index, args)
      reply = returnedReply(callback, this.#encoded(value))
    } catch (error) {
      flags = FAILED
      reply = failedReply(callback, failureOf(error, callbacks.name), this.#codec)
    }
    this.#reply(callId, flags, reply)
  }

  /** Encodes a return value. An encoding error gets the outcome `executed`. */
  #encoded(value: unknown): Uint8Array {
    try {
      return encodeCallbackBody(this.#codec, value)
    } catch (error) {
      if (!(error instanceof FenbuError)) throw error
      throw new Unencodable(error)
    }
  }

  #reply(callId: number, flags: number, fields: FrameFields<'REPLY'>): void {
    const running = this.#running.get(callId)
    // The call has finished, so the reply is not needed.
    if (running === undefined) return
    this.#running.set(callId, running - 1)
    this.#total--
    if (!this.#connection.closed) encodeFrame(this.#connection.writer, 'REPLY', callId, flags, fields)
  }
}

const FAILED = FRAMES.REPLY.flags.failed

/** The return value of a callback cannot be encoded. */
class Unencodable extends Error {
  readonly failure: RemoteFailure

  constructor({ code, message }: FenbuError) {
    super(message)
    this.failure = { code, outcome: 'executed', message, details: undefined }
  }
}

/**
 * Converts a callback's error for the handler. An error that is not public is logged here, and an id replaces its message.
 */
function failureOf(error: unknown, name: string): RemoteFailure {
  if (error instanceof Unencodable) return error.failure
  const publicFailure = publicFailureOf(error)
  if (publicFailure !== undefined) return publicFailure
  const id = randomBytes(4).toString('hex')
  warn(`a function that was passed to ${name} failed (id ${id})`, {
    type: 'FenbuCallbackFailure',
    detail: describedWithStack(error),
  })
  const message = `a function that was passed to ${name} failed in the caller's process (id ${id})`
  return hiddenFailureOf(error, message, 'RPC_CALLBACK_FAILED')
}

function isFunction(argument: unknown): boolean {
  return typeof argument === 'function'
}
