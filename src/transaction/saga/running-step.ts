import { runningCall } from '../../rpc/internal.ts'
import type { StepOperation } from '../core/index.ts'
import { txError } from '../errors.ts'
import { currentContext, inContext } from '../run/context.ts'

/** What is being done for a transaction, as the databases remember it. */
export interface RunningStep {
  readonly gid: string
  readonly number: number
  readonly operation: StepOperation
  /** The method of a service that was called for it, if it is the step of another process. */
  readonly method?: string
}

/**
 * What the functions of a step are given beside their input. Calls to services of `fenbu/rpc` take it as options, and so
 * carry on for which transaction they are: `stock.with(call).take(sku)`.
 */
export interface StepCall {
  /** Also a good key for services of others that recognise what comes twice. */
  readonly metadata: Readonly<Record<typeof KEY, string>>
}

const KEY = 'fenbu-step'
const NAME = /^(action|confirm|cancel) ([1-9]\d*) (\S+)$/

const stepsOfCalls = new WeakMap<object, RunningStep>()

export function runStep<Result>(
  step: RunningStep,
  action: (call: StepCall) => Promise<Result>,
): Promise<Result> {
  // Only an action is called by the function of its transaction.
  const enclosing = step.operation === 'action' ? currentContext().enclosing : []
  return inContext({ step, enclosing }, () => action(callOf(step)))
}

/**
 * The step that the running code works for, also in a method of a service or a `stepHandler`: to hand it on to a further
 * service, `warehouse.with(currentStep()).take(sku)`. Fails with `TX_NO_STEP` if there is none.
 */
export function currentStep(): StepCall {
  const step = runningStep()
  if (step === undefined) throw txError('TX_NO_STEP', 'currentStep() was called outside of a step')
  return callOf(step)
}

function callOf({ gid, number, operation }: RunningStep): StepCall {
  return { metadata: { [KEY]: `${operation} ${number} ${gid}` } }
}

/** In this process, or for a call from another one: the same object as long as that runs. Undefined if this is no step. */
export function runningStep(): RunningStep | undefined {
  const here = currentContext().step
  if (here) return here
  const call = runningCall()
  const step = call && stepIn(call.metadata)
  if (!call || !step) return undefined
  if (!stepsOfCalls.has(call)) stepsOfCalls.set(call, { ...step, method: `${call.service}.${call.method}` })
  return stepsOfCalls.get(call)
}

/** The step that the metadata of a call or the headers of a message name. */
export function stepIn(metadata: Readonly<Record<string, unknown>>): RunningStep | undefined {
  const [, operation, number, gid] = NAME.exec(String(metadata[KEY])) ?? []
  return gid === undefined
    ? undefined
    : { gid, number: Number(number), operation: operation as StepOperation }
}
