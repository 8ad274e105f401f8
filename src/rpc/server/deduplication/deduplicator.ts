import { createHash } from 'node:crypto'
import { abortable, invalidOption } from '../../../platform/base/index.ts'
import {
  type DedupeStatus,
  type Deduplication,
  declareOutcome,
  type KeyEntry,
  type ProvidedMethod,
  type ProvidedService,
} from '../../core/index.ts'
import { DeadlineTimer } from '../../deadline-timer.ts'
import { traceKeys } from '../../telemetry/index.ts'
import type { RpcWorld } from '../../world.ts'
import { isAsyncIterable } from '../call/async-iterable.ts'
import type { HandlerFailure } from '../call/failure.ts'
import { describeCall, type ProviderInterceptor } from '../call/interceptors.ts'
import type { ServerCall } from '../call/server-call.ts'
import type { DedupeStore, LocalStore } from './dedupe-store.ts'
import { KeyLock, type KeyLocks } from './key-lock.ts'
import { KeyedCall, type KeyedService } from './keyed-call.ts'
import { metadataDigestOf } from './metadata-digest.ts'
import type { ResolvedDeduplicateOptions } from './options.ts'
import { digestOf } from './stored-answer.ts'

/**
 * Runs the methods of one service at most once for each (group, method, principal, scope, key). A duplicate waits for the
 * running call, and then passes the interceptors as a replay.
 */
export class Deduplicator implements Deduplication {
  readonly announced: string | undefined
  readonly #scope: ResolvedDeduplicateOptions['scope']
  readonly #locks: KeyLocks
  readonly #service: KeyedService
  readonly #traceKeys = traceKeys()
  /** The ends of the calls that governance has admitted or queued, by key without its scope. They may not have a lock yet. */
  readonly #accepted = new Map<string, Set<Promise<void>>>()

  constructor(
    world: RpcWorld,
    { store, scope }: ResolvedDeduplicateOptions,
    report: (failure: HandlerFailure) => void,
  ) {
    this.announced = store.id === undefined ? undefined : `${store.id} ${store.ttlMs}`
    this.#scope = scope
    this.#locks = { held: new Map(), deadlines: new DeadlineTimer(world, (lock) => lock.expire()) }
    this.#service = { store, report, run: (call, interceptors) => this.run(call, interceptors) }
  }

  get status(): DedupeStatus {
    return this.#service.store.status
  }

  /** False for a call with a stream or callbacks, which belong to one caller and cannot be compared or stored. */
  covers({ provided, args }: ServerCall): boolean {
    if (provided.streams || provided.definition?.stream !== undefined) return false
    return !args.some((argument) => typeof argument === 'function' || isAsyncIterable(argument))
  }

  /** Notes a call that governance has admitted or queued, until it is released. */
  noteAccepted(call: ServerCall): void {
    const key = keyOf(call, undefined)
    const ends = this.#accepted.get(key) ?? new Set()
    this.#accepted.set(key, ends)
    const end = new Promise<void>((resolve) => {
      call.onReleased = () => {
        call.onReleased = undefined
        ends.delete(end)
        if (ends.size === 0) this.#accepted.delete(key)
        resolve()
      }
    })
    ends.add(end)
  }

  /** False if the call is certainly no repeat. Its arguments are not decoded yet, so its scope is unknown. */
  mayBeRepeat(call: ServerCall): boolean {
    if (call.hasUpload || call.provided.streams) return false
    if (this.#scope !== undefined) return true
    const key = keyOf(call, undefined)
    return this.#accepted.has(key) || this.#knows(key)
  }

  /** Runs a call that has a key, with its interceptors. */
  async run(call: ServerCall, interceptors: readonly ProviderInterceptor[]): Promise<unknown> {
    const scope = this.#scope && (await this.#scope(describeCall(call, call.args)))
    const key = keyOf(call, scope)
    const digest = digestOf(call.args)
    // Only the metadata can tell users apart without a scope. In the key, it would let a retry with a new request id run again.
    const metadataDigest = scope ? undefined : metadataDigestOf(call.metadata, this.#traceKeys)

    // The first call may still be waiting for its admission.
    if (call.refusal !== undefined && !this.#knows(key))
      await abortable(Promise.all(this.#accepted.get(keyOf(call, undefined)) ?? []), call.signal)

    // A duplicate waits outside the interceptors. Inside, it could hold a connection or a lock that the first call needs.
    let known: KeyEntry | undefined
    while (known === undefined) {
      const lock = this.#locks.held.get(key)
      if (lock === undefined) break
      known = await lock.join(call, digest)
    }
    if (call.aborted) call.signal.throwIfAborted()
    if (call.refusal !== undefined && known === undefined && !this.#knows(key)) throw call.refusal

    const start = known ?? new KeyLock(this.#locks, key, call, digest)
    return await new KeyedCall(this.#service, call, interceptors, digest, metadataDigest, start).run()
  }

  #knows(key: string): boolean {
    const { store } = this.#service
    return this.#locks.held.has(key) || (isLocalStore(store) && store.hasLocally(key))
  }
}

/** Returns undefined if the call has no key, or its service does not deduplicate. */
export function deduplicatorOf(call: ServerCall): Deduplicator | undefined {
  if (call.idempotencyKey === undefined) return undefined
  const { deduplication } = call.provided.service
  return deduplication instanceof Deduplicator ? deduplication : undefined
}

/** Adds deduplication to a service. Returns it unchanged if that is turned off. */
export function deduplicated(
  world: RpcWorld,
  service: ProvidedService,
  options: ResolvedDeduplicateOptions | undefined,
  report: (failure: HandlerFailure) => void,
): ProvidedService {
  if (options === undefined) return service

  const methods = new Map<string, ProvidedMethod>()
  const keyed: ProvidedService = {
    ...service,
    methods,
    deduplication: new Deduplicator(world, options, report),
  }
  for (const method of service.methods.values()) methods.set(method.name, { ...method, service: keyed })
  return keyed
}

/** Returns the key in the store. A scope is hashed, because it has no size limit and may be a credential. */
function keyOf({ service, group, method, principal, idempotencyKey }: ServerCall, scope: unknown): string {
  const parts = [service, group, method, principal ?? null, idempotencyKey]
  if (scope === undefined || scope === null) return JSON.stringify(parts)

  if (typeof scope !== 'string') {
    const where = `${service}.${method}`
    const error = invalidOption(where, 'the type of the result of scope', typeof scope, 'string or undefined')
    throw declareOutcome(error, 'not-executed')
  }
  return JSON.stringify([...parts, createHash('sha256').update(scope).digest('base64url')])
}

function isLocalStore(store: DedupeStore): store is LocalStore {
  return 'hasLocally' in store
}
