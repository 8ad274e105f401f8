import {
  type Admission,
  causedByCaller,
  GovernanceRefusal,
  isShared,
  type KeyedLimiter,
  type Limiter,
  makeKeyedLimiter,
  makeLimiter,
  type ResolvedLimitOptions,
  retryAfterMsOf,
  whoseLimit,
} from '../../core/index.ts'
import type { LimitStore } from '../../shared-limits/limit-store.ts'
import { SharedLimiter } from '../../shared-limits/shared-limiter.ts'
import type { GuardWorld } from '../guard-world.ts'
import type { GuardedCall } from '../guarded-call.ts'
import type { Hook } from './hook.ts'

/** One rate limit, for all calls or for each key. */
export class LimitHook implements Hook {
  readonly #name: string
  readonly #options: ResolvedLimitOptions
  readonly #limiter: Limiter | undefined
  readonly #keyed: KeyedLimiter | undefined
  readonly #shared: SharedLimiter | undefined
  readonly #world: GuardWorld

  constructor(name: string, options: ResolvedLimitOptions, world: GuardWorld, store: LimitStore | undefined) {
    this.#name = name
    this.#options = options
    this.#world = world
    const { keysMax } = options
    if (isShared(options)) this.#shared = new SharedLimiter(options, store)
    else if (keysMax === undefined) this.#limiter = makeLimiter(options)
    else this.#keyed = makeKeyedLimiter(options, keysMax)
  }

  /** Number of tracked keys; undefined for a global limit. */
  get keys(): number | undefined {
    return this.#options.keysMax === undefined ? undefined : (this.#keyed ?? this.#shared)?.keys
  }

  onStart(call: GuardedCall): Promise<void> | undefined {
    const admission = this.#take(this.#world.clock.monotonicMs(), call)
    if (typeof admission === 'number') return this.#apply(admission, call)
    return call.result(admission).then((decided) => this.#apply(decided, call))
  }

  #apply(admission: Admission, call: GuardedCall): Promise<void> | undefined {
    if (admission === 0) return undefined
    if (admission > 0) return this.#awaitSlot(admission, call)
    const whose = whoseLimit(this.#options, call.key)
    const limit = this.#shared?.describe(call.key) ?? `${this.#options.type} limit`
    const refusal = new GovernanceRefusal(
      'GOVERNANCE_LIMITED',
      `${this.#name}: the ${limit}${whose} is reached; ${again(admission)}`,
      retryAfterMsOf(admission),
    )
    throw this.#options.keysMax === undefined ? refusal : causedByCaller(refusal, 'key')
  }

  #awaitSlot(waitMs: number, call: GuardedCall): Promise<void> {
    const limiter = this.#limiter ?? this.#keyed?.limiterOf(call.key)
    const startMs = this.#world.clock.monotonicMs() + waitMs
    return call.sleep(this.#world, waitMs).catch((reason: unknown) => {
      limiter?.release?.(startMs, call.permits)
      throw reason
    })
  }

  #take(nowMs: number, call: GuardedCall): Admission | Promise<Admission> {
    if (this.#limiter) return this.#limiter.take(nowMs, call.permits)
    return (this.#keyed ?? this.#shared!).take(nowMs, call.key, call.permits)
  }
}

function again(admission: Admission): string {
  const retryAfterMs = retryAfterMsOf(admission)
  return retryAfterMs === Number.POSITIVE_INFINITY
    ? 'it never admits so many permits at once'
    : `try again in ${retryAfterMs} ms`
}
