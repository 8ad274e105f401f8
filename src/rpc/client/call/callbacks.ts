import { AsyncResource } from 'node:async_hooks'
import { randomBytes } from 'node:crypto'
import { FenbuError } from '../../../base/index.ts'
import type { Connection } from '../../../host/index.ts'
import { inspected } from '../../../telemetry/index.ts'
import {
  CALLBACKS_PER_CALL_MAX,
  CALLBACKS_PER_CONNECTION_MAX,
  type Codec,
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
import { publicFailureOf } from '../../public-failure.ts'

type AnyFunction = (...args: unknown[]) => unknown

/** The functions among the arguments of one call, by their place. The newest attempt of the call may call them. */
export class CallerCallbacks {
  /** `service.method`, for messages. */
  readonly name: string
  readonly #args: readonly unknown[]
  readonly #indexes: readonly number[]
  /** They belong to whoever made the call, not to the connection that brings their arguments. */
  readonly #scope = new AsyncResource('FenbuCallbacks', { requireManualDestroy: false })

  /** Undefined if there is none. Throws `RPC_VALUE_UNENCODABLE` for too many. */
  static from(service: string, method: string, args: readonly unknown[]): CallerCallbacks | undefined {
    // Nearly all calls have none: nothing is made for them.
    if (!args.some(isFunction)) return undefined
    const name = `${service}.${method}`
    const indexes = args.flatMap((argument, index) => (isFunction(argument) ? [index] : []))
    if (indexes.length > FUNCTIONS_MAX)
      throw rpcError(
        'RPC_VALUE_UNENCODABLE',
        `${name}: ${indexes.length} functions among the arguments; at most ${FUNCTIONS_MAX} may be`,
      )
    return new CallerCallbacks(name, args, indexes)
  }

  private constructor(name: string, args: readonly unknown[], indexes: readonly number[]) {
    this.name = name
    this.#args = args
    this.#indexes = indexes
  }

  /** The arguments as they cross. */
  get wireArgs(): readonly unknown[] {
    return wireArguments(this.#args, this.#indexes)
  }

  has(index: number): boolean {
    return this.#indexes.includes(index)
  }

  run(index: number, args: readonly unknown[]): unknown {
    return this.#scope.runInAsyncScope(this.#args[index] as AnyFunction, undefined, ...args)
  }
}

/** The call that a callback is for, as its connection sees it. */
export interface CallbackTarget {
  readonly callbacks: CallerCallbacks | undefined
  readonly finished: boolean
}

/** The callbacks of one connection: bounded, run one after the other as they come, answered when they have ended. */
export class ConnectionCallbacks {
  readonly #connection: Connection
  readonly #codec: Codec
  /** Functions that run, by call; those of calls that are over run on, and count no more. */
  readonly #running = new Map<number, number>()
  /** Calls whose answer has begun: no callback of them can follow. */
  readonly #answered = new Set<number>()
  #total = 0

  constructor(connection: Connection, codec: Codec) {
    this.#connection = connection
    this.#codec = codec
  }

  /** A CALLBACK for a call, which may be settled. Throws `RPC_PROTOCOL_VIOLATION`. */
  called({ callId, fields }: Frame<'CALLBACK'>, call: CallbackTarget | undefined): void {
    if (call === undefined || call.finished) return
    const { callbacks } = call
    if (callbacks?.has(fields.index) !== true || this.#answered.has(callId))
      throw rpcError(
        'RPC_PROTOCOL_VIOLATION',
        `CALLBACK of argument ${fields.index} for call ${callId}, where it is no function, or its handler has ended`,
      )
    const running = this.#running.get(callId) ?? 0
    if (running >= CALLBACKS_PER_CALL_MAX || this.#total >= CALLBACKS_PER_CONNECTION_MAX)
      throw rpcError(
        'RPC_PROTOCOL_VIOLATION',
        `${running} callbacks of call ${callId} are not answered, ${this.#total} of all; at most ${CALLBACKS_PER_CALL_MAX} and ${CALLBACKS_PER_CONNECTION_MAX} may be`,
      )
    this.#running.set(callId, running + 1)
    this.#total++
    let args: unknown
    try {
      args = this.#codec.decode(fields.args, 0, fields.args.length)
      if (!Array.isArray(args))
        throw rpcError('RPC_BODY_INVALID', 'the arguments of a callback are one array')
    } catch (error) {
      if (!(error instanceof FenbuError)) throw error
      const { code, message } = error
      const failure: RemoteFailure = { code, outcome: 'not-executed', message, details: undefined }
      this.#reply(callId, FAILED, failedReply(fields.callback, failure, this.#codec))
      return
    }
    void this.#run(callId, fields, call, callbacks, args as unknown[])
  }

  /** The call is answered, if only in part: its handler calls nobody any more. */
  answered(callId: number): void {
    this.#count(callId)
    this.#answered.add(callId)
  }

  /** The call is settled here. */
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
      // Not while the frames of this turn are handled: it may call, abort and close what it likes.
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

  /** Throws what keeps the value from crossing, as something that was executed. */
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
    // Its call is over, and nobody waits for it.
    if (running === undefined) return
    this.#running.set(callId, running - 1)
    this.#total--
    if (!this.#connection.closed) encodeFrame(this.#connection.writer, 'REPLY', callId, flags, fields)
  }
}

const FAILED = FRAMES.REPLY.flags.failed

/** What the function returned cannot cross. */
class Unencodable extends Error {
  readonly failure: RemoteFailure

  constructor({ code, message }: FenbuError) {
    super(message)
    this.failure = { code, outcome: 'executed', message, details: undefined }
  }
}

/** How an error of the caller's function crosses to the handler; what must not stays here, under an id. */
function failureOf(error: unknown, name: string): RemoteFailure {
  if (error instanceof Unencodable) return error.failure
  const publicFailure = publicFailureOf(error)
  if (publicFailure !== undefined) return publicFailure
  const id = randomBytes(4).toString('hex')
  process.emitWarning(`a function that was passed to ${name} failed (id ${id})`, {
    type: 'FenbuCallbackFailure',
    detail: inspected(error),
  })
  const message = `a function that was passed to ${name} failed where it was passed (id ${id})`
  return { code: 'RPC_CALLBACK_FAILED', outcome: 'unknown', message, details: undefined }
}

function isFunction(argument: unknown): boolean {
  return typeof argument === 'function'
}
