import { createHash } from 'node:crypto'
import {
  type CountedCall,
  countStepCallsWith,
  POSITION_KEY,
  runningCall,
  STEP_KEY,
} from '../../rpc/internal.ts'
import { currentContext, inContext, txError } from '../../sql/internal.ts'
import type { StepOperation } from '../core/index.ts'
import type { TransactionContext } from '../run/context.ts'
import type { RunningStep, StepCall } from './step.ts'

const NAME = /^(action|confirm|cancel) ([1-9]\d*) (\S+)$/
/** The calls of one method in one run of a step. */
interface Calls {
  count: number
  /** Those that have failed, and have not been retried. */
  readonly failed: { readonly number: number; readonly args: Buffer }[]
}

const stepsOfCalls = new WeakMap<object, RunningStep>()
/** For each run of a step, by method. */
const callsOfSteps = new WeakMap<RunningStep, Map<string, Calls>>()

countStepCallsWith(countCall)

export function runStep<Result>(
  step: RunningStep,
  action: (call: StepCall) => Promise<Result>,
): Promise<Result> {
  const { enclosing = [], holder }: TransactionContext = currentContext()
  // Only an action runs inside the function of its transaction.
  const context: TransactionContext = {
    step,
    enclosing: step.operation === 'action' ? enclosing : [],
    holder,
  }
  return inContext(context, () => action(callOf(step)))
}

/**
 * Returns the current step, also in a service method or a `stepHandler`, to propagate it to a further service:
 * `warehouse.with(currentStep()).take(sku)`. Fails with `TX_NO_STEP` outside of a step.
 */
export function currentStep(): StepCall {
  const step = runningStep()
  if (step === undefined) throw txError('TX_NO_STEP', 'currentStep() was called outside of a step')
  return callOf(step)
}

function callOf({ gid, number, operation }: RunningStep): StepCall {
  return { metadata: { [STEP_KEY]: `${operation} ${number} ${gid}` } }
}

/**
 * The current local step, or that of the RPC call being handled; the same object throughout. Undefined outside of a
 * step.
 */
export function runningStep(): RunningStep | undefined {
  const { step: here }: TransactionContext = currentContext()
  if (here) return here
  const call = runningCall()
  const step = call && stepIn(call.metadata)
  if (!call || !step) return undefined
  if (!stepsOfCalls.has(call))
    stepsOfCalls.set(call, {
      ...step,
      method: `${call.service}.${call.method}`,
      origin: { digest: call.metadata[POSITION_KEY] },
      attempt: call,
    })
  return stepsOfCalls.get(call)
}

/**
 * To a barrier, a second call of a method looks like a retry of the step. The caller therefore numbers its calls, and a barrier
 * refuses another number than the one that it has stored. Only the provider knows whether the method is guarded, and in which
 * database.
 */
function countCall(name: string, method: string, encoded: Uint8Array): CountedCall | undefined {
  const step = runningStep()
  if (step === undefined || callOf(step).metadata[STEP_KEY] !== name) return undefined
  // A caller that sends no position may send one when it retries the step.
  if (step.origin && step.origin.digest === undefined) return undefined

  const byMethod = callsOfSteps.get(step) ?? new Map<string, Calls>()
  const calls = byMethod.get(method) ?? { count: 0, failed: [] }
  callsOfSteps.set(step, byMethod.set(method, calls))

  // The retry of a failed call gets its number again.
  const args = Buffer.from(encoded)
  const retried = calls.failed.findIndex((failed) => failed.args.equals(args))
  const number = retried < 0 ? ++calls.count : calls.failed.splice(retried, 1)[0]!.number
  return { position: positionOf(step, number), failed: () => void calls.failed.push({ number, args }) }
}

/** A service in between adds the call or message by which the step has reached it. */
function positionOf({ method, origin }: RunningStep, number: number): string {
  if (origin === undefined) return String(number)
  const caller = JSON.stringify([method, origin.subscription, origin.digest])
  return `${number} in ${createHash('sha256').update(caller).digest('base64url')}`
}

/** Parses the step from the metadata of a call or the headers of a message. */
export function stepIn(metadata: Readonly<Record<string, unknown>>): RunningStep | undefined {
  const [, operation, number, gid] = NAME.exec(String(metadata[STEP_KEY])) ?? []
  return gid === undefined
    ? undefined
    : { gid, number: Number(number), operation: operation as StepOperation }
}
