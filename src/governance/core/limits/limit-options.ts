import { Fields } from '../fields.ts'
import { KeyedLimiter } from './keyed-limiter.ts'
import type { Limiter } from './limiter.ts'
import { PacingLimiter } from './pacing-limiter.ts'
import {
  type ResolvedSharedLimit,
  resolveSharedLimit,
  type SharedLimitOptions,
} from './shared-limit-options.ts'
import { SlidingWindowLimiter } from './sliding-window-limiter.ts'
import { TokenBucketLimiter } from './token-bucket-limiter.ts'
import { WarmUpLimiter } from './warm-up-limiter.ts'

export const LIMIT_TYPES = ['token-bucket', 'sliding-window', 'pacing', 'warm-up'] as const

/** Longest wait of a paced call, ms. */
export const PACING_WAIT_MS_DEFAULT = 500
export const WARM_UP_MS_DEFAULT = 10_000
export const COLD_FACTOR_DEFAULT = 3
/** Keys with a limiter of their own; each costs a few hundred bytes. */
export const LIMIT_KEYS_MAX = 1_000_000

/**
 * One rate limit. With `keysMax`, further keys share one limit, and a provider counts an authenticated caller
 * by its principal, unless the service has `limitBy: 'key'`.
 */
export type LimitOptions =
  | {
      /** Allows a burst, and then a steady rate. */
      readonly type: 'token-bucket'
      /** Permits that are added to the bucket each second. */
      readonly perSecond: number
      /** Capacity of the bucket. Default `perSecond`, and at least 1. */
      readonly burst?: number
      /** Applies the limit to all processes together. Default: to each process. */
      readonly shared?: SharedLimitOptions
      /** Limits each `key` of the calls separately, for up to this many keys. Default: one limit. */
      readonly keysMax?: number
    }
  | {
      /** Allows a number of calls in any window of time. */
      readonly type: 'sliding-window'
      /** Most permits in one window. */
      readonly permits: number
      /** Length of the window, in ms. Default 1,000. */
      readonly windowMs?: number
      /** Limits each `key` of the calls separately, for up to this many keys. Default: one limit. */
      readonly keysMax?: number
    }
  | {
      /** Spaces calls evenly. */
      readonly type: 'pacing'
      /** Calls per second. */
      readonly perSecond: number
      /** Longest wait of a call for its turn, in ms. Default 500. */
      readonly maxWaitMs?: number
      /** Limits each `key` of the calls separately, for up to this many keys. Default: one limit. */
      readonly keysMax?: number
    }
  | {
      /** Spaces calls evenly, at a rate that starts low and rises. */
      readonly type: 'warm-up'
      /** Calls per second after the warm-up. */
      readonly perSecond: number
      /** Time in which the rate rises to `perSecond`, in ms. Default 10,000. */
      readonly warmUpMs?: number
      /** The rate starts at `perSecond / coldFactor`. Default 3. */
      readonly coldFactor?: number
      /** Longest wait of a call for its turn, in ms. Default 500. */
      readonly maxWaitMs?: number
      /** Limits each `key` of the calls separately, for up to this many keys. Default: one limit. */
      readonly keysMax?: number
    }

export type ResolvedLimitOptions = ResolvedLimit & { readonly keysMax: number | undefined }

type ResolvedLimit =
  | {
      readonly type: 'token-bucket'
      readonly perSecond: number
      readonly burst: number
      readonly shared?: ResolvedSharedLimit
    }
  | { readonly type: 'sliding-window'; readonly permits: number; readonly windowMs: number }
  | { readonly type: 'pacing'; readonly perSecond: number; readonly maxWaitMs: number }
  | {
      readonly type: 'warm-up'
      readonly perSecond: number
      readonly warmUpMs: number
      readonly coldFactor: number
      readonly maxWaitMs: number
    }

/** A cluster-wide limit. */
export type ResolvedSharedTokenBucket = ResolvedLimitOptions & {
  readonly type: 'token-bucket'
  readonly shared: ResolvedSharedLimit
}

/** Continues the name of a limit in the rejection of a call. It tells a caller whose key the limit does not count by. */
export function whoseLimit({ keysMax }: ResolvedLimitOptions, key: string): string {
  if (keysMax !== undefined) return ` of ${JSON.stringify(key)}`
  return key === '' ? '' : ' that all keys share (it has no keysMax)'
}

export function isShared(limit: ResolvedLimitOptions): limit is ResolvedSharedTokenBucket {
  return limit.type === 'token-bucket' && limit.shared !== undefined
}

const KNOWN = {
  'token-bucket': ['type', 'perSecond', 'burst', 'shared', 'keysMax'],
  'sliding-window': ['type', 'permits', 'windowMs', 'keysMax'],
  pacing: ['type', 'perSecond', 'maxWaitMs', 'keysMax'],
  'warm-up': ['type', 'perSecond', 'warmUpMs', 'coldFactor', 'maxWaitMs', 'keysMax'],
} as const

const ALL_KNOWN = [...new Set(Object.values(KNOWN).flat())]

/** Validates one limit. A rate of 0 is allowed here; see `limitRejectsEverything`. */
export function resolveLimitOptions(path: string, input: unknown): ResolvedLimitOptions {
  const type = new Fields(path, input, ALL_KNOWN).oneOf('type', undefined, LIMIT_TYPES)
  const fields = new Fields(path, input, KNOWN[type])
  const keysMax = fields.has('keysMax')
    ? fields.wholeNumber('keysMax', undefined, 1, LIMIT_KEYS_MAX)
    : undefined
  return { ...resolveLimit(type, fields), keysMax }
}

function resolveLimit(type: LimitOptions['type'], fields: Fields): ResolvedLimit {
  switch (type) {
    case 'token-bucket':
      return tokenBucket(fields)
    case 'sliding-window':
      return {
        type,
        permits: fields.wholeNumber('permits', undefined, 0),
        windowMs: fields.durationMs('windowMs', 1_000),
      }
    case 'pacing':
      return { type, perSecond: rate(fields), maxWaitMs: maxWait(fields) }
    case 'warm-up':
      return {
        type,
        perSecond: rate(fields),
        warmUpMs: fields.durationMs('warmUpMs', WARM_UP_MS_DEFAULT),
        coldFactor: fields.number('coldFactor', COLD_FACTOR_DEFAULT, 1, 1_000),
        maxWaitMs: maxWait(fields),
      }
  }
}

function tokenBucket(fields: Fields): ResolvedLimit {
  const perSecond = rate(fields)
  const burst = fields.number('burst', perSecond === 0 ? 0 : Math.max(1, perSecond), 0)
  if (burst > 0 && burst < 1)
    throw fields.invalid('burst', '0, or a number from 1: less than 1 never admits a call')
  if (perSecond === 0 && burst > 0)
    throw fields.contradiction(
      `perSecond is 0 and burst is ${burst}: after ${burst} calls it would refuse for ever`,
    )
  const shared = fields.has('shared') && {
    shared: resolveSharedLimit(`${fields.path}.shared`, fields.value('shared')),
  }
  return { type: 'token-bucket', perSecond, burst, ...shared }
}

function rate(fields: Fields): number {
  return fields.number('perSecond', undefined, 0)
}

function maxWait(fields: Fields): number {
  return fields.durationMs('maxWaitMs', PACING_WAIT_MS_DEFAULT, 0)
}

/** Whether a limit admits nothing at all. */
export function limitRejectsEverything(limit: ResolvedLimitOptions): boolean {
  switch (limit.type) {
    case 'token-bucket':
      return limit.burst === 0
    case 'sliding-window':
      return limit.permits === 0
    case 'pacing':
    case 'warm-up':
      return limit.perSecond === 0
  }
}

/**
 * Sorts per-key limits first, so that a call rejected for its key consumes nothing of a global limit. For the same
 * reason, the limits of this process come before those that it shares.
 */
export function inCheckOrder(limits: readonly ResolvedLimitOptions[]): readonly ResolvedLimitOptions[] {
  const isForAll = ({ keysMax }: ResolvedLimitOptions): number => (keysMax === undefined ? 1 : 0)
  return limits.toSorted(
    (one, other) => isForAll(one) - isForAll(other) || Number(isShared(one)) - Number(isShared(other)),
  )
}

/** Creates a single limiter, ignoring `keysMax` and `shared`. */
export function makeLimiter(limit: ResolvedLimitOptions): Limiter {
  switch (limit.type) {
    case 'token-bucket':
      return new TokenBucketLimiter(limit.perSecond, limit.burst)
    case 'sliding-window':
      return new SlidingWindowLimiter(limit.permits, limit.windowMs)
    case 'pacing':
      return new PacingLimiter(limit.perSecond, limit.maxWaitMs)
    case 'warm-up':
      return new WarmUpLimiter(limit.perSecond, limit.warmUpMs, limit.coldFactor, limit.maxWaitMs)
  }
}

/** Creates a per-key limiter. */
export function makeKeyedLimiter(limit: ResolvedLimitOptions, keysMax: number): KeyedLimiter {
  return new KeyedLimiter(() => makeLimiter(limit), keysMax)
}
