import { isFenbuError } from '../../platform/base/index.ts'
import { nestAnswerOf } from '../../platform/frameworks/index.ts'
import {
  Fields,
  type HedgeOptions,
  type HedgePolicy,
  isShared,
  LAST_GOOD_DEFAULTS,
  LAST_GOOD_ENTRIES_MAX,
  POLICY_FIELDS,
  type PolicyOptions,
  type ResolvedPolicy,
  rejectionOf,
  resolveHedgeOptions,
  resolvePolicy,
} from '../core/index.ts'
import { type LimitStore, limitStoreOption } from '../shared-limits/limit-store.ts'
import type { GuardEvent } from './guard-events.ts'
import {
  checkPredicate,
  type ResolvedRetryOptions,
  type RetryOptions,
  resolveRetryOptions,
} from './retrier.ts'

/** The result to return when a call was rejected or failed. */
export type FallbackOptions<Answer> =
  | {
      /** Computes the result with a function. */
      readonly type: 'call'
      /** Gets the error and the call's key, and returns the result. */
      readonly call: (error: unknown, key: string) => Answer | Promise<Answer>
    }
  | {
      /** Returns a fixed result. */
      readonly type: 'value'
      /** The result. */
      readonly value: Answer
    }
  | {
      /** Returns the last successful result for the call's `key`, which `run` then requires. */
      readonly type: 'last-good'
      /** Most keys whose results are kept. Default 1,000. */
      readonly entriesMax?: number
      /** Time for which a result is kept, in ms. Default 60,000. */
      readonly maxAgeMs?: number
    }

/** The result to return without making the call. */
export type MockOptions<Answer> =
  | {
      /** Computes the result with a function. */
      readonly type: 'call'
      /** Gets the call's key, and returns the result. */
      readonly call: (key: string) => Answer | Promise<Answer>
    }
  | {
      /** Returns a fixed result. */
      readonly type: 'value'
      /** The result. */
      readonly value: Answer
    }

export interface GuardOptions<Answer = never> extends PolicyOptions {
  /** Name for error messages and `status()`. Default `guard`. */
  readonly name?: string
  /** The store of the limits that are `shared`. The guard does not close it. */
  readonly limitStore?: LimitStore
  /** Retries a failed call. Each attempt passes the limits, bulkhead and breaker. Default: no retries. */
  readonly retry?: RetryOptions
  /**
   * Starts a second attempt while a slow first one is in flight. The first result wins, and the other's signal is
   * aborted. Only for idempotent functions. A hedge passes the limits, bulkhead and breaker, and is charged to the
   * retry budget. Default: off.
   */
  readonly hedge?: HedgeOptions
  /** The result to return when a call was rejected or failed. Default: the caller gets the error. */
  readonly fallback?: FallbackOptions<Answer>
  /** Selects the errors that use the fallback. Default: all. The caller's own abort never does. */
  readonly fallbackWhen?: (error: unknown) => boolean
  /** The result to return without making the call. Default: off. */
  readonly mock?: MockOptions<Answer>
  /** Selects the errors that the breaker counts as failures. Default: all but a NestJS `HttpException` below 500 or `RpcException`, also as `RPC_HTTP_EXCEPTION`. */
  readonly isFailure?: (error: unknown) => boolean
  /** Event listener. An error that it throws becomes an uncaught exception. */
  readonly on?: (event: GuardEvent) => void
}

export interface ResolvedGuardOptions<Answer> {
  readonly name: string
  readonly policy: ResolvedPolicy
  readonly limitStore: LimitStore | undefined
  readonly retry: ResolvedRetryOptions | undefined
  readonly hedge: HedgePolicy['delay'] | undefined
  readonly fallback: FallbackOptions<Answer> | undefined
  readonly fallbackWhen: (error: unknown) => boolean
  readonly mock: MockOptions<Answer> | undefined
  readonly isFailure: (error: unknown) => boolean
  readonly on: ((event: GuardEvent) => void) | undefined
  /** The reason why every call needs a key; undefined if it does not. */
  readonly keyNeededBy: string | undefined
  /** False if the guard would ignore the key of a call. */
  readonly usesKey: boolean
}

const KNOWN = [
  ...POLICY_FIELDS,
  'name',
  'limitStore',
  'retry',
  'hedge',
  'fallback',
  'fallbackWhen',
  'mock',
  'isFailure',
  'on',
]
const FALLBACK_TYPES = ['call', 'value', 'last-good'] as const
const MOCK_TYPES = ['call', 'value'] as const

export function resolveGuardOptions<Answer>(options: GuardOptions<Answer>): ResolvedGuardOptions<Answer> {
  const fields = new Fields('govern', options, KNOWN)
  const policy = resolvePolicy(fields)
  const rejection = rejectionOf(policy)
  if (rejection !== undefined) throw fields.contradiction(`${rejection}: no call would ever be made`)
  const limitStore = limitStoreOption('govern', options.limitStore)
  if (limitStore === undefined && policy.limits.some(isShared))
    throw fields.contradiction('a shared limit needs a store; pass limitStore: openLimitStore(url)')
  checkFunction(fields, 'on')
  for (const name of ['fallbackWhen', 'isFailure']) checkPredicate(fields, name)
  if (options.fallbackWhen && !options.fallback)
    throw fields.contradiction('fallbackWhen without fallback: there is nothing to answer; give both')
  if (options.fallback) checkAnswer('govern.fallback', options.fallback, FALLBACK_TYPES)
  if (options.mock) checkAnswer('govern.mock', options.mock, MOCK_TYPES)
  const hedge = options.hedge ? resolveHedgeOptions('govern.hedge', options.hedge) : undefined
  if (hedge && 'ms' in hedge && hedge.ms >= (policy.timeoutMs ?? Number.POSITIVE_INFINITY))
    throw fields.contradiction(
      `hedge.delayMs ${hedge.ms} is not below timeoutMs ${policy.timeoutMs}: no second attempt would ever begin`,
    )
  const keyNeededBy = reasonForKey(policy, options.fallback)
  const isKeyPassedOn = options.fallback?.type === 'call' || options.mock?.type === 'call'
  return {
    name: fields.text('name', 'guard'),
    policy,
    limitStore,
    retry: options.retry ? resolveRetryOptions('govern.retry', options.retry) : undefined,
    hedge,
    fallback: options.fallback,
    fallbackWhen: options.fallbackWhen ?? (() => true),
    mock: options.mock,
    isFailure: options.isFailure ?? isFailureByDefault,
    on: options.on,
    keyNeededBy,
    usesKey: keyNeededBy !== undefined || isKeyPassedOn,
  }
}

function reasonForKey(
  { limits }: ResolvedPolicy,
  fallback: FallbackOptions<unknown> | undefined,
): string | undefined {
  if (limits.some(({ keysMax }) => keysMax !== undefined)) return 'the limit is one per key'
  if (fallback?.type !== 'last-good') return undefined
  return 'the last-good fallback keeps one result per key, so name everything that the result depends on'
}

function isFailureByDefault(error: unknown): boolean {
  return !nestAnswerOf(error) && !isFenbuError(error, 'RPC_HTTP_EXCEPTION')
}

function checkAnswer(path: string, input: unknown, types: readonly string[]): void {
  const all = new Fields(path, input, ['type', 'call', 'value', 'entriesMax', 'maxAgeMs'])
  switch (all.oneOf('type', undefined, types)) {
    case 'call': {
      const fields = new Fields(path, input, ['type', 'call'])
      if (!fields.has('call')) throw fields.invalid('call', 'a function')
      checkFunction(fields, 'call')
      return
    }
    case 'value':
      new Fields(path, input, ['type', 'value'])
      return
    default: {
      const fields = new Fields(path, input, ['type', 'entriesMax', 'maxAgeMs'])
      fields.wholeNumber('entriesMax', LAST_GOOD_DEFAULTS.entriesMax, 1, LAST_GOOD_ENTRIES_MAX)
      fields.durationMs('maxAgeMs', LAST_GOOD_DEFAULTS.maxAgeMs)
    }
  }
}

function checkFunction(fields: Fields, name: string): void {
  if (fields.has(name) && typeof fields.value(name) !== 'function') throw fields.invalid(name, 'a function')
}
