import { currentContext, inContext, txError } from '../../platform/sql/internal.ts'
import {
  type CountedCall,
  countStepCallsWith,
  FURTHER_CALL_KEY,
  runningCall,
  STEP_KEY,
} from '../../rpc/internal.ts'
import type { StepOperation } from '../core/index.ts'
import type { TransactionContext } from '../run/context.ts'
import type { RunningStep, StepCall } from './step.ts'

const NAME = /^(action|confirm|cancel) ([1-9]\d*) (\S+)$/

const stepsOfCalls = new WeakMap<object, RunningStep>()
/** For each run of a step: its calls that have not failed, by method. */
const callCounts = new WeakMap<RunningStep, Map<string, number>>()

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
      isFurtherCall: call.metadata[FURTHER_CALL_KEY] !== undefined,
      attempt: call,
    })
  return stepsOfCalls.get(call)
}

/**
 * To a barrier, a second call of a method looks like a retry of the step. The caller therefore marks it, and does not refuse it
 * itself, because only the provider knows whether the method is guarded.
 */
function countCall(name: string, method: string): CountedCall | undefined {
  const step = runningStep()
  if (step === undefined || callOf(step).metadata[STEP_KEY] !== name) return undefined

  const counts = callCounts.get(step) ?? new Map<string, number>()
  const earlier = counts.get(method) ?? 0
  callCounts.set(step, counts.set(method, earlier + 1))
  return {
    isFurther: earlier > 0 || step.isFurtherCall === true,
    failed: () => void counts.set(method, counts.get(method)! - 1),
  }
}

/** Parses the step from the metadata of a call or the headers of a message. */
export function stepIn(metadata: Readonly<Record<string, unknown>>): RunningStep | undefined {
  const [, operation, number, gid] = NAME.exec(String(metadata[STEP_KEY])) ?? []
  return gid === undefined
    ? undefined
    : { gid, number: Number(number), operation: operation as StepOperation }
}
