import { createHash } from 'node:crypto'
import { FenbuError, isFenbuError } from '../../../base/index.ts'
import { type AmbientCall, ambientCall, asCurrentCall } from '../../call-context.ts'
import {
  declareOutcome,
  type ProvidedMethod,
  type ProvidedService,
  type RemoteFailure,
  rpcError,
} from '../../core/index.ts'
import { DeadlineTimer } from '../../deadline-timer.ts'
import { OwnedStream } from '../../transport/owned-stream.ts'
import { destroyStreamsIn } from '../../transport/stream-kinds.ts'
import type { RpcWorld } from '../../world.ts'
import { failureForCaller, type HandlerFailure } from '../call/failure.ts'
import type { CallOwner, ServerCall } from '../call/server-call.ts'
import { isAsyncIterable, isThenable } from '../call/thenable.ts'
import type { DedupeStore } from './dedupe-store.ts'
import { KeyedRun } from './keyed-run.ts'
import {
  encodeAnswer,
  encodeArguments,
  failureError,
  placeholderAnswer,
  replayAnswer,
} from './stored-answer.ts'

/**
 * The end of a run. A stream, or a failure that did not execute, frees the key. Anything else is stored; `fresh` is the
 * original value, which saves decoding it.
 */
type RunEnd =
  | Exclude<Ended, { type: 'value' }>
  | {
      readonly type: 'kept'
      readonly bytes: Uint8Array
      readonly fresh: readonly [value: unknown] | undefined
    }

type Ended =
  | { readonly type: 'stream'; readonly source: OwnedStream }
  | { readonly type: 'value'; readonly value: unknown }
  | { readonly type: 'failure'; readonly failure: RemoteFailure }

/**
 * Runs a method at most once for each (service, group, method, principal, key). A duplicate waits for the running call,
 * or receives the stored result. Calls without a key, or with a stream or callbacks, are not deduplicated.
 */
class Deduplicator {
  readonly #world: RpcWorld
  readonly #store: DedupeStore
  readonly #report: (failure: HandlerFailure) => void
  readonly #running = new Map<string, KeyedRun<RunEnd>>()
  readonly #deadlines: DeadlineTimer<ServerCall>

  constructor(world: RpcWorld, store: DedupeStore, report: (failure: HandlerFailure) => void) {
    this.#world = world
    this.#deadlines = new DeadlineTimer(world, (call) => call.owner.expire(call))
    this.#store = store
    this.#report = report
  }

  /** Wraps a method with deduplication. */
  method(method: ProvidedMethod): ProvidedMethod {
    if (method.streams || method.definition?.stream !== undefined) return method
    const run = (...args: unknown[]): unknown => {
      const caller = ambientCall()
      if (caller?.idempotencyKey === undefined || args.some(isLiveArgument)) return method.run(...args)
      return this.#once(caller, method, args)
    }
    return { ...method, run }
  }

  async #once(caller: AmbientCall, method: ProvidedMethod, args: readonly unknown[]): Promise<unknown> {
    const { service, group } = method.service
    const key = JSON.stringify([service, group, method.name, caller.principal ?? null, caller.idempotencyKey])
    const digest = createHash('sha256').update(encodeArguments(args)).digest('hex')
    for (let running = this.#running.get(key); running !== undefined; running = this.#running.get(key)) {
      checkSame(caller, running.digest, digest)
      const end = await running.join(caller)
      if (end.type === 'kept') return replayAnswer(end.bytes)
      // The key is free again, so this call runs the method itself.
      caller.signal.throwIfAborted()
    }
    const { clock } = this.#world
    const run = new KeyedRun(clock, digest, caller, method, args, this.#deadlines, OWNER, (call) =>
      this.#run(call, key, digest),
    )
    this.#running.set(key, run)
    try {
      const end = await run.end
      if (end.type === 'stream') run.handOver(caller)
      return asFirst(end)
    } finally {
      this.#running.delete(key)
    }
  }

  async #run(call: ServerCall, key: string, digest: string): Promise<RunEnd> {
    const known = await this.#begin(key, digest)
    if (known !== undefined) {
      checkSame(call, known.digest, digest)
      if (known.answer === undefined)
        throw unanswered(call, 'was interrupted, or is running in another process')
      return { type: 'kept', bytes: known.answer, fresh: undefined }
    }
    if (call.aborted) {
      await this.#store.forget(key)
      throw refusal(rpcError('RPC_DEADLINE_EXCEEDED', `${named(call)}: the caller's deadline has passed`))
    }
    return this.#keep(call, key, await this.#ended(call))
  }

  async #begin(key: string, digest: string): ReturnType<DedupeStore['begin']> {
    try {
      return await this.#store.begin(key, digest)
    } catch (error) {
      throw isFenbuError(error) ? refusal(error) : error
    }
  }

  async #ended(call: ServerCall): Promise<Ended> {
    let result: unknown
    try {
      result = asCurrentCall(call, () => call.provided.run(...call.args))
      if (!isThenable(result)) return endedWith(result)
      return endedWith(await result)
    } catch (error) {
      // The handler returned another service's call, which turned out to be a stream.
      if (isAsyncIterable(result) && isFenbuError(error, 'RPC_IS_A_STREAM'))
        return { type: 'stream', source: new OwnedStream(result) }
      return {
        type: 'failure',
        failure: failureForCaller(error, call.service, call.method, this.#report),
      }
    }
  }

  async #keep(call: ServerCall, key: string, ended: Ended): Promise<RunEnd> {
    if (ended.type === 'stream' || (ended.type === 'failure' && ended.failure.outcome === 'not-executed')) {
      try {
        await this.#store.forget(key)
      } catch (error) {
        if (ended.type === 'stream') void ended.source.close()
        throw error
      }
      return ended
    }
    const bytes = this.#encode(call, ended)
    await this.#answer(call, key, bytes)
    return { type: 'kept', bytes, fresh: ended.type === 'value' ? [ended.value] : undefined }
  }

  async #answer(call: ServerCall, key: string, bytes: Uint8Array): Promise<void> {
    try {
      await this.#store.answer(key, bytes)
    } catch (cause) {
      throw notKept(call, cause)
    }
  }

  /** Encodes the result. If it cannot be stored, a placeholder records that the method ran. */
  #encode(call: ServerCall, ended: Exclude<Ended, { type: 'stream' }>): Uint8Array {
    const { maxAnswerBytes } = this.#store
    try {
      const bytes = encodeAnswer(ended)
      if (bytes.length <= maxAnswerBytes) return bytes
      return placeholderAnswer(
        named(call),
        `is too large to store: ${bytes.length} bytes, at most ${maxAnswerBytes}`,
      )
    } catch {
      destroyStreamsIn(ended)
      return placeholderAnswer(named(call), 'cannot be serialized')
    }
  }
}

/** Wraps the methods of a service with deduplication. Returns it unchanged if there is no store. */
export function deduplicated(
  world: RpcWorld,
  service: ProvidedService,
  store: DedupeStore | undefined,
  report: (failure: HandlerFailure) => void,
): ProvidedService {
  if (store === undefined) return service
  const deduplicator = new Deduplicator(world, store, report)
  const methods = new Map<string, ProvidedMethod>()
  const wrapped: ProvidedService = {
    ...service,
    methods,
    deduplication: {
      announced: store.id === undefined ? undefined : `${store.id} ${store.ttlMs}`,
      get status() {
        return store.status
      },
    },
  }
  for (const method of service.methods.values())
    methods.set(method.name, deduplicator.method({ ...method, service: wrapped }))
  return wrapped
}

const OWNER: CallOwner = {
  expire: (call) =>
    call.abort(rpcError('RPC_DEADLINE_EXCEEDED', `${named(call)}: the deadlines of all callers have passed`)),
  // Each waiting call has its own owner, which sends the response. The shared run needs none.
  starting: () => {},
  ended: () => false,
  result: () => {},
  failure: () => {},
  refused: () => {},
  stream: () => {},
}

/** True for a function or stream, which belongs to one caller and cannot be compared. */
function isLiveArgument(argument: unknown): boolean {
  return typeof argument === 'function' || isAsyncIterable(argument)
}

function endedWith(value: unknown): Ended {
  return isAsyncIterable(value)
    ? { type: 'stream', source: new OwnedStream(value) }
    : { type: 'value', value }
}

function asFirst(end: RunEnd): unknown {
  if (end.type === 'stream') return end.source
  if (end.type === 'failure') throw failureError(end.failure)
  return end.fresh === undefined ? replayAnswer(end.bytes) : end.fresh[0]
}

function checkSame(call: AmbientCall, known: string, digest: string): void {
  if (known === digest) return
  throw refusal(
    rpcError(
      'RPC_KEY_REUSED',
      `${named(call)} was called with other arguments under the idempotency key ${shownKey(call)}`,
    ),
  )
}

function unanswered(call: AmbientCall, why: string): FenbuError {
  return rpcError(
    'RPC_KEY_UNANSWERED',
    `${named(call)}: the call with the idempotency key ${shownKey(call)} ${why}`,
  )
}

function notKept(call: ServerCall, cause: unknown): FenbuError {
  const why = cause instanceof Error ? cause.message : String(cause)
  const error = new FenbuError(
    'RPC_KEY_UNANSWERED',
    'executed',
    `${named(call)} ran, but its result could not be stored: ${why}`,
    { cause },
  )
  return declareOutcome(error, 'executed')
}

/** Declares that this call did not run the method. */
function refusal<Failure extends FenbuError>(error: Failure): Failure {
  return declareOutcome(error, 'not-executed')
}

function named({ service, method }: AmbientCall): string {
  return `${service}.${method}`
}

function shownKey({ idempotencyKey = '' }: AmbientCall): string {
  return JSON.stringify(idempotencyKey.slice(0, 100))
}
