import { callOf, runningStep, type StepCall } from '../../platform/step/index.ts'
import { txError } from '../../sql/internal.ts'

/**
 * Returns the current step, also in a service method or a `stepHandler`, to propagate it to a further service:
 * `warehouse.with(currentStep()).take(sku)`. Fails with `TX_NO_STEP` outside of a step.
 */
export function currentStep(): StepCall {
  const step = runningStep()
  if (step === undefined) throw txError('TX_NO_STEP', 'currentStep() was called outside of a step')
  return callOf(step)
}
