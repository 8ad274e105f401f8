import {
  type AddedMetadata,
  addMetadataWith,
  type OutgoingCall,
  runningCall,
  type ScopedContext,
  transactionContexts,
} from '../async-context/internal.ts'
import { STEP_KEY } from './shared.ts'
import type { RunningStep, StepCall } from './step.ts'
import { checkStepCall, countStepCall, POSITION_KEY } from './step-calls.ts'

/** The context of the running code. A step keeps the last two members, whose types belong to `sql`, and drops all others. */
export interface StepContext extends ScopedContext {
  readonly step?: RunningStep | undefined
  readonly enclosing?: readonly object[]
  readonly holder?: object | undefined
}

const NAME = /^(action|confirm|cancel) ([1-9]\d*) (\S+)$/

const stepsOfCalls = new WeakMap<object, RunningStep>()

addMetadataWith(positionOfCall)

/** Runs an operation of a saga or a workflow as the current step. */
export function runStep<Result>(
  step: RunningStep,
  action: (call: StepCall) => Promise<Result>,
): Promise<Result> {
  const { enclosing = [], holder } = currentContext()
  // Only an action runs inside the function of its transaction.
  const context: StepContext = {
    step,
    enclosing: step.operation === 'action' ? enclosing : [],
    holder,
  }
  return transactionContexts.run(context, () => action(callOf(step)))
}

/** The options that propagate a step in a call. */
export function callOf({ gid, number, operation }: RunningStep): StepCall {
  return { metadata: { [STEP_KEY]: `${operation} ${number} ${gid}` } }
}

/**
 * The current local step, or that of the RPC call being handled; the same object throughout. Undefined outside of a
 * step.
 */
export function runningStep(): RunningStep | undefined {
  const here = currentContext().step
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

/** Parses the step from the metadata of a call or the headers of a message. */
export function stepIn(metadata: Readonly<Record<string, unknown>>): RunningStep | undefined {
  const [, operation, number, gid] = NAME.exec(String(metadata[STEP_KEY])) ?? []
  return gid === undefined
    ? undefined
    : { gid, number: Number(number), operation: operation as RunningStep['operation'] }
}

function currentContext(): StepContext {
  return transactionContexts.getStore() ?? {}
}

/** Checks a call that carries a step, and numbers it if that step is the current one. */
function positionOfCall(call: OutgoingCall): AddedMetadata | undefined {
  const name = call.metadata[STEP_KEY]
  if (name === undefined) return undefined
  checkStepCall(name, call)

  const step = runningStep()
  return step && callOf(step).metadata[STEP_KEY] === name ? countStepCall(step, call) : undefined
}
