import {
  type BreakerOptions,
  type ResolvedBreakerOptions,
  resolveBreakerOptions,
} from './breaker/breaker-options.ts'
import {
  type AdaptiveOptions,
  type ResolvedAdaptiveOptions,
  resolveAdaptiveOptions,
} from './capacity/adaptive-concurrency.ts'
import {
  type BulkheadOptions,
  type ResolvedBulkheadOptions,
  resolveBulkheadOptions,
} from './capacity/bulkhead-options.ts'
import {
  type ResolvedSheddingOptions,
  resolveSheddingOptions,
  type SheddingOptions,
} from './capacity/load-shedder.ts'
import type { Fields } from './fields.ts'
import {
  type LimitOptions,
  limitRejectsEverything,
  type ResolvedLimitOptions,
  resolveLimitOptions,
} from './limits/limit-options.ts'

/** Admission control of a call. An omitted feature is off and costs nothing; `{}` enables one with its defaults. */
export interface PolicyOptions {
  /** One or several rate limits; a call must pass all of them. */
  readonly limit?: LimitOptions | readonly LimitOptions[]
  /** A fixed limit of concurrent calls, with an optional queue. Default: off. */
  readonly bulkhead?: BulkheadOptions
  /**
   * A circuit breaker, which rejects calls for a while after too many have failed or were slow. Default: off.
   */
  readonly breaker?: BreakerOptions
  /** A limit of concurrent calls that adapts to the measured latency. Default: off. */
  readonly adaptive?: AdaptiveOptions
  /** Rejects calls while the event loop is delayed, those of low priority first. Default: off. */
  readonly shedding?: SheddingOptions
  /** Timeout of a call, including time spent waiting for admission, in ms. Default: none. */
  readonly timeoutMs?: number
}

export interface ResolvedPolicy {
  readonly limits: readonly ResolvedLimitOptions[]
  readonly bulkhead: ResolvedBulkheadOptions | undefined
  readonly breaker: ResolvedBreakerOptions | undefined
  readonly adaptive: ResolvedAdaptiveOptions | undefined
  readonly shedding: ResolvedSheddingOptions | undefined
  readonly timeoutMs: number | undefined
}

export const POLICY_FIELDS = ['limit', 'bulkhead', 'breaker', 'adaptive', 'shedding', 'timeoutMs'] as const
const LIMITS_MAX = 20

export function resolvePolicy(fields: Fields): ResolvedPolicy {
  const part = <Resolved>(
    name: string,
    resolve: (path: string, input: unknown) => Resolved,
  ): Resolved | undefined =>
    fields.has(name) ? resolve(`${fields.path}.${name}`, fields.value(name)) : undefined
  const policy: ResolvedPolicy = {
    limits: limitsOf(fields),
    bulkhead: part('bulkhead', resolveBulkheadOptions),
    breaker: part('breaker', resolveBreakerOptions),
    adaptive: part('adaptive', resolveAdaptiveOptions),
    shedding: part('shedding', resolveSheddingOptions),
    timeoutMs: fields.has('timeoutMs') ? fields.durationMs('timeoutMs', undefined) : undefined,
  }
  const { breaker, timeoutMs } = policy
  if (breaker && timeoutMs !== undefined && breaker.slowCallMs !== Number.POSITIVE_INFINITY)
    if (timeoutMs <= breaker.slowCallMs)
      throw fields.contradiction(
        `timeoutMs is ${timeoutMs} and breaker.slowCallMs ${breaker.slowCallMs}: every slow call would time out first`,
      )
  return policy
}

function limitsOf(fields: Fields): readonly ResolvedLimitOptions[] {
  const limit = fields.value('limit')
  if (limit === undefined) return []
  if (!Array.isArray(limit)) return [resolveLimitOptions(`${fields.path}.limit`, limit)]
  if (limit.length === 0 || limit.length > LIMITS_MAX)
    throw fields.invalid('limit', `one limit, or a list of 1 to ${LIMITS_MAX}`)
  return limit.map((one, at) => resolveLimitOptions(`${fields.path}.limit[${at}]`, one))
}

/** Returns the reason if a policy rejects every call, and otherwise undefined. */
export function rejectionOf(policy: ResolvedPolicy): string | undefined {
  if (policy.limits.some(limitRejectsEverything)) return 'limit admits nothing'
  if (policy.bulkhead?.maxConcurrent === 0) return 'bulkhead.maxConcurrent is 0'
  return undefined
}
