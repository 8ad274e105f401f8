// Checks the arguments of a flow's methods, and turns them into the core's operations. Each function throws `OPTION_INVALID`.
import {
  booleanOption,
  checkFunction,
  checkKnownOptions,
  invalidOption,
  optionError,
  shown,
  TIMER_MS_MAX,
  wholeNumberOption,
} from '../../platform/base/index.ts'
import type {
  ChildrenOperation,
  Continuation,
  EffectOperation,
  Encoded,
  Operation,
  Run,
  WaitOperation,
} from '../core/index.ts'
import type { AttemptOptions, ContinueOptions, WaitOptions } from '../flow.ts'
import { checkName, DURATION_MS_MAX, type Retry, resolveRetry, versionOf } from '../options.ts'
import { encodeResult } from '../values.ts'

const OPTIONS = {
  step: ['retry', 'timeoutMs', 'compensate', 'guarded', 'interruptible'],
  transaction: ['retry', 'timeoutMs', 'compensate'],
}

/** The transaction in which the `onAbort` of a definition runs. It is retried like a compensation. */
export const ON_ABORT: EffectOperation = effectOf(
  'transaction',
  'onAbort',
  () => {},
  {},
  resolveRetry('onAbort'),
)

export interface EffectOptions extends AttemptOptions {
  readonly compensate?: unknown
  readonly guarded?: boolean
  readonly interruptible?: boolean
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
    isInterruptible: booleanOption(where, 'interruptible', options.interruptible, false),
  }
}

export function childrenOf(
  kind: ChildrenOperation['kind'],
  name: string,
  workflow: ChildrenOperation['workflow'],
  inputs: readonly unknown[],
): ChildrenOperation {
  const where = `flow.${kind}(${shown(name)})`
  checkName(where, name)
  if (Object(workflow).version === undefined)
    throw invalidArgument(
      where,
      'workflow',
      workflow,
      'a contract, or the result of workflows.define or workflows.handle',
    )
  checkName(`${where}: workflow`, workflow.name)
  if (!Array.isArray(inputs)) throw invalidArgument(where, 'inputs', inputs, 'an array')

  return {
    kind,
    name,
    workflow: { name: workflow.name, version: versionOf(where, workflow) },
    count: inputs.length,
    inputs() {
      const encoded: Encoded[] = []
      for (const [index, value] of inputs.entries()) {
        const input = encodeResult(`input ${index} of ${where}`, value)
        if (typeof input !== 'string') return input
        encoded.push(input)
      }
      return encoded
    },
  }
}

export function continuationOf(run: Run, input: unknown, options: ContinueOptions): Continuation {
  const where = 'flow.continueWith'
  checkKnownOptions(where, options, ['version'])
  return {
    kind: 'continuation',
    name: run.name,
    version: versionOf(where, options.version === undefined ? run : options),
    input: encodeResult(`the input of ${where}`, input),
  }
}

export function clearingOf(): Operation {
  return { kind: 'clearDeadline', name: 'deadline' }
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
  throw invalidArgument(where, name, value, `a number of milliseconds up to ${DURATION_MS_MAX}`)
}

/** The refusal is logged, and a misplaced text is probably a part of the run's input. */
function invalidArgument(where: string, name: string, value: unknown, allowed: string): Error {
  if (typeof value !== 'string') return invalidOption(where, name, value, allowed)
  return optionError('OPTION_INVALID', `${where}: ${name} is a string; allowed: ${allowed}`)
}
