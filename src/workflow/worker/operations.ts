// Checks the arguments of a flow's methods, and turns them into the core's operations. Each function throws `OPTION_INVALID`.
import {
  booleanOption,
  checkFunction,
  checkKnownOptions,
  invalidOption,
  shown,
  TIMER_MS_MAX,
  wholeNumberOption,
} from '../../platform/base/index.ts'
import type { EffectOperation, WaitOperation } from '../core/index.ts'
import type { AttemptOptions, WaitOptions } from '../flow.ts'
import { checkName, DURATION_MS_MAX, type Retry, resolveRetry } from '../options.ts'

const OPTIONS = {
  step: ['retry', 'timeoutMs', 'compensate', 'guarded'],
  transaction: ['retry', 'timeoutMs', 'compensate'],
}

export interface EffectOptions extends AttemptOptions {
  readonly compensate?: unknown
  readonly guarded?: boolean
}

export function effectOf(
  kind: EffectOperation['kind'],
  name: string,
  action: unknown,
  options: EffectOptions,
  defaults: Retry,
): EffectOperation {
  const where = `flow.${kind}(${shown(name)})`
  checkName(where, name)
  checkFunction(where, 'the second argument', action)
  checkKnownOptions(where, options, OPTIONS[kind])

  const { retry, compensate } = options
  if (compensate !== undefined) checkFunction(where, 'compensate', compensate)
  return {
    kind,
    name,
    ...resolveRetry(where, retry, defaults),
    timeoutMs: wholeNumberOption(where, 'timeoutMs', options.timeoutMs, 60_000, 1, TIMER_MS_MAX),
    hasCompensation: compensate !== undefined,
    isGuarded: booleanOption(where, 'guarded', options.guarded, kind === 'step'),
  }
}

export function sleepOf(name: string, durationMs: number): WaitOperation {
  const where = `flow.sleep(${shown(name)})`
  checkName(where, name)
  return { kind: 'sleep', name, durationMs: durationOf(where, 'durationMs', durationMs), keepOpen: false }
}

export function waitOf(name: string, options: WaitOptions): WaitOperation {
  const where = `flow.waitFor(${shown(name)})`
  checkName(where, name)
  checkKnownOptions(where, options, ['timeoutMs', 'keepOpen'])

  const { timeoutMs = Number.POSITIVE_INFINITY } = options
  return {
    kind: 'wait',
    name,
    durationMs:
      timeoutMs === Number.POSITIVE_INFINITY ? undefined : durationOf(where, 'timeoutMs', timeoutMs),
    keepOpen: booleanOption(where, 'keepOpen', options.keepOpen, false),
  }
}

/** A duration is often the difference to a deadline, so it may be fractional or negative. */
function durationOf(where: string, name: string, value: unknown): number {
  if (typeof value === 'number' && value <= DURATION_MS_MAX) return Math.max(0, Math.ceil(value))
  throw invalidOption(where, name, value, `a number of milliseconds up to ${DURATION_MS_MAX}`)
}
