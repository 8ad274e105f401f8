export { callOf, runningStep, runStep, type StepContext, stepIn } from './running-step.ts'
export { STEP_KEY } from './shared.ts'
export { type Attempt, type Origin, type RunningStep, type StepCall, signalOf } from './step.ts'
export { checkCallsOfStep } from './step-calls.ts'
