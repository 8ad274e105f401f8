// The workflow function of the model. The input of a run is a script, which lists the operations that the function requests.
import type {
  EffectOperation,
  Operation,
  Request,
  Run,
  Settlement,
  WaitOperation,
} from '../../../src/workflow/core/index.ts'
import { below, chance, pick, type RandomSource } from '../../simulator/index.ts'

export const SIGNAL = 'paid'
/** The name of the signals with a key. The value of each is its key. */
export const EVENT = 'event'
const CLEARING: Extract<Operation, { kind: 'clearDeadline' }> = { kind: 'clearDeadline', name: 'deadline' }
/** The limits of the definitions whose scripts have a key. */
export const LIMITS: { readonly perKey: { readonly limit: number } } = { perKey: { limit: 2 } }
const OPERATIONS_MAX = 5
const CHILDREN_MAX = 4
const DEPTH_MAX = 2

export interface Script {
  readonly operations: readonly ScriptedOperation[]
  readonly throws: boolean
  /** The script with which the run continues instead of returning. */
  readonly next?: Script
  /** Number of events that the run has received before its last continuation. */
  readonly received?: number
  /** True if the definition has `onAbort`. The continuations of a script have the same value, and the same `key`. */
  readonly hasOnAbort?: boolean
  /** The key of `perKey`, if the definition has that option. */
  readonly key?: string | undefined
}

interface ScriptedChildren {
  readonly kind: 'call' | 'all'
  readonly scripts: readonly Script[]
}

export type ScriptedOperation = (EffectOperation | WaitOperation | ScriptedChildren | typeof CLEARING) & {
  /** True if the function continues after a failure of the operation. */
  readonly isCaught?: boolean
  /** A fault of every attempt. A step that `crashes` ends its execution once the service has committed. */
  readonly fault?: 'refused' | 'compensation fails' | 'crashes' | undefined
}

export function scriptOf({ record }: Run): Script {
  return JSON.parse(record.input)
}

/** The request that follows these settlements. The result lists the value of each operation, or null. */
export function nextRequest(script: Script, settlements: readonly Settlement[]): Request {
  const { operations, throws, next, hasOnAbort, key } = script
  const last = settlements.at(-1)
  if (last && 'error' in last && !operations[settlements.length - 1]?.isCaught)
    return { type: 'threw', error: last.error, isBug: false }

  const operation = operations[settlements.length]
  if (operation) return { type: 'operation', operation: operationOf(operation) }
  if (next) {
    const input = JSON.stringify({ ...next, hasOnAbort, key, received: eventsReceived(script, settlements) })
    return { type: 'operation', operation: { kind: 'continuation', name: 'order', version: 1, input } }
  }
  if (throws) return { type: 'threw', error: { name: 'Error', message: 'declined' }, isBug: false }

  const values = settlements.map((settlement) => ('value' in settlement ? settlement.value : null))
  return { type: 'returned', value: JSON.stringify(values) }
}

export function eventsReceived({ received = 0 }: Script, settlements: readonly Settlement[]): number {
  return received + settlements.filter((each) => 'value' in each && each.value?.startsWith(EVENT)).length
}

export function randomScript(random: RandomSource, timeoutMs: number, hasCrashingSteps: boolean): Script {
  let script = randomPart(random, timeoutMs, hasCrashingSteps, 0)

  // Only the last part waits for the single signal, which the continuations before it must keep.
  while (chance(random, 0.2)) {
    const { operations } = randomPart(random, timeoutMs, false, DEPTH_MAX)
    const wait = { kind: 'wait', name: EVENT, durationMs: 40, keepOpen: true } as const
    script = { operations: [wait, ...operations, wait], throws: false, next: script }
  }
  return {
    ...script,
    hasOnAbort: chance(random, 0.3),
    key: chance(random, 0.25) ? pick(random, ['a', 'b']) : undefined,
  }
}

function operationOf(scripted: ScriptedOperation): Operation {
  if (!('scripts' in scripted)) return scripted
  const { kind, scripts } = scripted
  const inputs = (): readonly string[] => scripts.map((script) => JSON.stringify(script))
  return { kind, name: kind, workflow: { name: 'order', version: 1 }, count: scripts.length, inputs }
}

function randomPart(
  random: RandomSource,
  timeoutMs: number,
  hasCrashingSteps: boolean,
  depth: number,
): Script {
  const length = depth === 0 ? 1 + below(random, OPERATIONS_MAX) : below(random, 3)
  const waitIndex = depth === 0 ? below(random, OPERATIONS_MAX) : -1
  // Only a run that has compensated nothing can be restarted.
  const compensatedShare = chance(random, 0.15) ? 0 : 0.95
  const faults = ['refused', 'compensation fails', hasCrashingSteps ? 'crashes' : 'refused'] as const

  const operations = Array.from({ length }, (_, index): ScriptedOperation => {
    if (index === waitIndex) {
      const durationMs = pick(random, [0, 20, 60, undefined])
      return { kind: 'wait', name: SIGNAL, durationMs, keepOpen: chance(random, 0.2) }
    }

    if (depth < DEPTH_MAX && chance(random, 0.08)) {
      const kind = pick(random, ['call', 'all', 'all'] as const)
      const count = kind === 'call' ? 1 : below(random, CHILDREN_MAX + 1)
      const scripts = Array.from({ length: count }, () => randomPart(random, timeoutMs, false, depth + 1))
      return { kind, scripts, isCaught: chance(random, 0.3) }
    }

    if (depth === 0 && chance(random, 0.05)) return CLEARING

    // Names repeat on purpose, so that only the number distinguishes the keys of two steps.
    const kind = pick(random, ['step', 'step', 'step', 'transaction', 'transaction', 'sleep'] as const)
    if (kind === 'sleep') return { kind, name: kind, durationMs: below(random, 50), keepOpen: false }
    return {
      kind,
      name: kind,
      attempts: pick(random, [1, 3, 5]),
      delayMs: pick(random, [0, 10]),
      exhausted: pick(random, ['stuck', 'fail', 'fail', undefined] as const),
      timeoutMs,
      hasCompensation: chance(random, compensatedShare),
      isGuarded: kind === 'step',
      isInterruptible: false,
      isCaught: chance(random, 0.3),
      fault: chance(random, 0.1) ? pick(random, faults) : undefined,
    }
  })
  return { operations, throws: chance(random, 0.25), hasOnAbort: depth > 0 && chance(random, 0.2) }
}
