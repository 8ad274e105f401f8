// The workflow function of the model. The input of a run is a script, which lists the operations that the function requests.
import type { Operation, Request, Run, Settlement } from '../../../src/workflow/core/index.ts'
import { below, chance, pick, type RandomSource } from '../../simulator/index.ts'

export const SIGNAL = 'paid'
const OPERATIONS_MAX = 5

export interface Script {
  readonly operations: readonly ScriptedOperation[]
  readonly throws: boolean
}

export type ScriptedOperation = Operation & {
  /** True if the function continues after a failure of the operation. */
  readonly isCaught?: boolean
  /** A fault of every attempt. A step that `crashes` ends its execution once the service has committed. */
  readonly fault?: 'refused' | 'compensation fails' | 'crashes' | undefined
}

export function scriptOf({ record }: Run): Script {
  return JSON.parse(record.input)
}

/** The request that follows these settlements. The result lists the value of each operation, or null. */
export function nextRequest({ operations, throws }: Script, settlements: readonly Settlement[]): Request {
  const last = settlements.at(-1)
  if (last && 'error' in last && !operations[settlements.length - 1]?.isCaught)
    return { type: 'threw', error: last.error, isBug: false }

  const operation = operations[settlements.length]
  if (operation) return { type: 'operation', operation }
  if (throws) return { type: 'threw', error: { name: 'Error', message: 'declined' }, isBug: false }

  const values = settlements.map((settlement) => ('value' in settlement ? settlement.value : null))
  return { type: 'returned', value: JSON.stringify(values) }
}

export function randomScript(random: RandomSource, timeoutMs: number, hasCrashingSteps: boolean): Script {
  const length = 1 + below(random, OPERATIONS_MAX)
  const waitIndex = below(random, OPERATIONS_MAX)
  // Only a run that has compensated nothing can be restarted.
  const compensatedShare = chance(random, 0.15) ? 0 : 0.95
  const faults = ['refused', 'compensation fails', hasCrashingSteps ? 'crashes' : 'refused'] as const

  const operations = Array.from({ length }, (_, index): ScriptedOperation => {
    if (index === waitIndex) {
      const durationMs = pick(random, [0, 20, 60, undefined])
      return { kind: 'wait', name: SIGNAL, durationMs, keepOpen: chance(random, 0.2) }
    }

    // Names repeat on purpose, so that only the number distinguishes the keys of two steps.
    const kind = pick(random, ['step', 'step', 'step', 'transaction', 'transaction', 'sleep'] as const)
    if (kind === 'sleep') return { kind, name: kind, durationMs: below(random, 50), keepOpen: false }
    return {
      kind,
      name: kind,
      attempts: pick(random, [1, 3, 5]),
      delayMs: pick(random, [0, 10]),
      exhausted: chance(random, 0.25) ? 'stuck' : 'fail',
      timeoutMs,
      hasCompensation: chance(random, compensatedShare),
      isGuarded: kind === 'step',
      isCaught: chance(random, 0.3),
      fault: chance(random, 0.1) ? pick(random, faults) : undefined,
    }
  })
  return { operations, throws: chance(random, 0.25) }
}
