import { FenbuError, isFenbuError } from '../../../platform/base/index.ts'
import { runInCall } from '../../call-context.ts'
import { declareOutcome, type KeyEntry, type RemoteFailure, rpcError } from '../../core/index.ts'
import type { CallResult } from '../../interceptor-chain.ts'
import { hiddenFailureOf, publicFailureOf } from '../../public-failure.ts'
import { OwnedStream } from '../../transport/owned-stream.ts'
import { destroyStreamsIn } from '../../transport/stream-kinds.ts'
import { isAsyncIterable } from '../call/async-iterable.ts'
import { failureForCaller, type HandlerFailure } from '../call/failure.ts'
import { handlerResult, type ProviderInterceptor, runIntercepted } from '../call/interceptors.ts'
import type { ServerCall } from '../call/server-call.ts'
import type { DedupeStore } from './dedupe-store.ts'
import { KeyLock } from './key-lock.ts'
import {
  type Answer,
  decodeStored,
  digestOf,
  encodeAnswer,
  encodeStored,
  failureError,
  settleWith,
} from './stored-answer.ts'

/** The store and the functions that all keyed calls of one service share. */
export interface KeyedService {
  readonly store: DedupeStore
  readonly report: (failure: HandlerFailure) => void
  run(call: ServerCall, interceptors: readonly ProviderInterceptor[]): Promise<unknown>
}

/** The result of looking the key up: this call runs the handler, or it replays what an earlier one has stored. */
type Claim = FirstClaim | { readonly type: 'replay'; readonly stored: Uint8Array }

interface FirstClaim {
  readonly type: 'first'
  readonly lock: KeyLock
  readonly digest: string
}

/** The end of the whole interceptor chain. A value may be a stream. */
type ChainEnd = PromiseSettledResult<unknown>

const STREAM_OWNER = {
  own: (source: AsyncIterable<unknown>): CallResult => ({
    type: 'stream',
    messages: new OwnedStream(source),
  }),
}

/**
 * One call with an idempotency key, on its way through the interceptors. The key is claimed when the last interceptor first
 * calls `next`, so a call that they refuse leaves no trace. The result is stored when the outermost one has returned,
 * because until then one of them can roll back, retry or replace it.
 */
export class KeyedCall {
  readonly #service: KeyedService
  readonly #call: ServerCall
  readonly #interceptors: readonly ProviderInterceptor[]
  /** The digest of the arguments as the caller sent them. */
  readonly #sentDigest: string
  /** The digest of the metadata. Undefined if the key has a scope. */
  readonly #metadataDigest: string | undefined
  /** The lock of the key, or the entry for which this call has waited. */
  readonly #start: KeyLock | KeyEntry
  #claim: Promise<Claim> | undefined
  /** The handler's latest answer, encoded before an interceptor can modify it. Undefined if it cannot be stored. */
  #handlerAnswer: Uint8Array | undefined
  #hasChainEnded = false

  constructor(
    service: KeyedService,
    call: ServerCall,
    interceptors: readonly ProviderInterceptor[],
    sentDigest: string,
    metadataDigest: string | undefined,
    start: KeyLock | KeyEntry,
  ) {
    this.#service = service
    this.#call = call
    this.#interceptors = interceptors
    this.#sentDigest = sentDigest
    this.#metadataDigest = metadataDigest
    this.#start = start
  }

  async run(): Promise<unknown> {
    let end: ChainEnd
    try {
      const value = await (this.#interceptors.length === 0
        ? this.#runAlone()
        : runIntercepted(this.#interceptors, this.#call, (args, run) => this.#next(args, run)))
      end = { status: 'fulfilled', value }
    } catch (reason) {
      end = { status: 'rejected', reason }
    }
    this.#hasChainEnded = true

    try {
      // The interceptors have received the error of a claim that failed.
      const claim = await this.#claim?.catch(() => undefined)
      if (claim === undefined) return resultOf(end)
      return claim.type === 'replay' ? replayed(claim.stored, end) : await this.#finish(claim, end)
    } finally {
      if (this.#start instanceof KeyLock) this.#start.release(undefined)
    }
  }

  /** Runs a call without interceptors. An empty chain would only add promises, each of which is costly under async hooks. */
  async #runAlone(): Promise<unknown> {
    const call = this.#call
    this.#claim = this.#claimKey(this.#sentDigest)
    const claim = await this.#claim
    if (claim.type === 'replay') return settleWith(decodeStored(claim.stored).handler)

    const result = await handlerResult(call, call.args, STREAM_OWNER)
    return result.type === 'stream' ? result.messages : result.value
  }

  /** Runs in place of the handler, for each `next` of the last interceptor. */
  async #next(args: readonly unknown[], run: () => Promise<CallResult>): Promise<CallResult> {
    if (this.#hasChainEnded && this.#claim === undefined) return await this.#runInBackground(args)

    this.#claim ??= this.#claimKey(this.#digestOf(args))
    const claim = await this.#claim
    if (claim.type === 'replay')
      return { type: 'value', value: settleWith(decodeStored(claim.stored).handler) }

    try {
      const result = await run()
      this.#handlerAnswer = result.type === 'value' ? encodeAnswer(result, this.#metadataDigest) : undefined
      return result
    } catch (error) {
      // An interceptor may handle a hidden error, so it is not reported here, and has no id.
      const failure = publicFailureOf(error) ?? hiddenFailureOf(error, `${this.#name} failed`)
      this.#handlerAnswer = encodeAnswer({ type: 'failure', failure }, this.#metadataDigest)
      throw error
    }
  }

  /** An interceptor has responded first and calls `next` afterwards. The lock is released, so this is a call of its own. */
  async #runInBackground(args: readonly unknown[]): Promise<CallResult> {
    const value = await this.#service.run(this.#call, [(_call, next) => next({ args })])
    return isAsyncIterable(value) ? { type: 'stream', messages: value } : { type: 'value', value }
  }

  async #claimKey(digest: string): Promise<Claim> {
    const call = this.#call
    const lock = this.#start
    if (!(lock instanceof KeyLock)) return this.#replayOf(lock, digest)

    lock.shield(digest)
    let known: KeyEntry | undefined
    try {
      known = await this.#service.store.begin(lock.key, digest)
    } catch (error) {
      throw isFenbuError(error) ? declareOutcome(error, 'not-executed') : error
    }

    if (known !== undefined) {
      lock.release(known)
      call.unshield()
      return this.#replayOf(known, digest)
    }
    if (call.aborted) {
      await this.#service.store.forget(lock.key)
      const error = rpcError('RPC_DEADLINE_EXCEEDED', `${this.#name}: the caller's deadline has passed`)
      throw declareOutcome(error, 'not-executed')
    }
    return { type: 'first', lock, digest }
  }

  /** The digest covers the handler's arguments, so that a user whom an interceptor adds to them is compared too. */
  #digestOf(args: readonly unknown[]): string {
    try {
      return digestOf(args)
    } catch {
      // An interceptor has added a local object, such as a transaction.
      return this.#sentDigest
    }
  }

  #replayOf(known: KeyEntry, digest: string): Claim {
    const key = JSON.stringify(this.#call.idempotencyKey!.slice(0, 100))
    if (known.digest !== digest) {
      const message = `${this.#name} was called with other arguments under the idempotency key ${key}`
      throw declareOutcome(rpcError('RPC_KEY_REUSED', message), 'not-executed')
    }
    if (known.answer === undefined)
      throw rpcError(
        'RPC_KEY_UNANSWERED',
        `${this.#name}: the call with the idempotency key ${key} was interrupted, is running in another process, or its result was evicted`,
      )

    const { metadataDigest } = decodeStored(known.answer)
    if (metadataDigest !== undefined && metadataDigest !== this.#metadataDigest) {
      const message = `${this.#name} was called with other metadata under the idempotency key ${key}, and that earlier call may have run; if metadata may differ between repeats, set deduplicate.scope in provide()`
      throw declareOutcome(rpcError('RPC_KEY_REUSED', message), 'not-executed')
    }
    return { type: 'replay', stored: known.answer }
  }

  /** Stores the end of the chain or frees the key, and then returns or throws it. */
  async #finish(claim: FirstClaim, end: ChainEnd): Promise<unknown> {
    if (end.status === 'fulfilled' && isAsyncIterable(end.value))
      return await this.#finishStream(claim, end.value)

    // The inbox knows the user and the commit, so repeats must reach it. A durable store has promised consumers a single run.
    if (this.#call.isKeyInInbox && this.#service.store.id === undefined) {
      await this.#service.store.forget(claim.lock.key)
      return resultOf(end)
    }

    const answer: Answer =
      end.status === 'fulfilled'
        ? { type: 'value', value: end.value }
        : { type: 'failure', failure: this.#failureForCaller(end.reason) }
    if (
      answer.type === 'failure' &&
      (answer.failure.outcome === 'not-executed' || this.#call.isBeforeMethod)
    ) {
      await this.#service.store.forget(claim.lock.key)
      throw failureError(answer.failure)
    }

    const final = encodeAnswer(answer, this.#metadataDigest)
    if (final === undefined) destroyStreamsIn(answer)
    // An interceptor may have failed after the handler had succeeded, and must not see that success again.
    const handler = answer.type === 'value' ? this.#handlerAnswer : undefined
    await this.#store(claim, this.#interceptors.length === 0 ? final : handler, final)
    return settleWith(answer)
  }

  /** A stream cannot be stored. If an interceptor has made it from the handler's answer, a replay makes it again. */
  async #finishStream(claim: FirstClaim, source: AsyncIterable<unknown>): Promise<unknown> {
    const stream = new OwnedStream(source)
    const handler = this.#handlerAnswer
    try {
      if (handler === undefined) await this.#service.store.forget(claim.lock.key)
      else await this.#store(claim, handler, handler)
    } catch (error) {
      void stream.close()
      throw error
    }

    // The stream belongs to this caller alone.
    this.#call.unshield()
    return stream
  }

  async #store(
    { lock, digest }: FirstClaim,
    handler: Uint8Array | undefined,
    final: Uint8Array | undefined,
  ): Promise<void> {
    const { store } = this.#service
    const answer = encodeStored(this.#name, handler, final, store.maxAnswerBytes)
    try {
      await store.answer(lock.key, answer)
    } catch (cause) {
      const why = this.#failureForCaller(cause).message
      const message = `${this.#name} ran, but its result could not be stored: ${why}`
      throw declareOutcome(new FenbuError('RPC_KEY_UNANSWERED', 'executed', message, { cause }), 'executed')
    }
    lock.release({ digest, answer })
  }

  /** Reports a hidden error now, so that the first caller and all replays receive the same id. */
  #failureForCaller(error: unknown): RemoteFailure {
    const { service, method } = this.#call
    return runInCall(this.#call, () => failureForCaller(error, service, method, this.#service.report))
  }

  get #name(): string {
    return `${this.#call.service}.${this.#call.method}`
  }
}

function resultOf(end: ChainEnd): unknown {
  if (end.status === 'rejected') throw end.reason
  return end.value
}

/** Returns or throws what the caller of a replay receives, after the interceptors have ended with `end`. */
function replayed(stored: Uint8Array, end: ChainEnd): unknown {
  const { handler, final } = decodeStored(stored)
  const isRefused = end.status === 'rejected' && handler.type === 'value'
  const isStream = end.status === 'fulfilled' && isAsyncIterable(end.value)
  return final === undefined || isRefused || isStream ? resultOf(end) : settleWith(final)
}
