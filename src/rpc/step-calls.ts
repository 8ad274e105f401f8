// A barrier sees only the key of a step, so only the caller can tell that two calls with that key are different work.

/** Metadata key that propagates a step. */
export const STEP_KEY = 'fenbu-step'

/** Throws to refuse a call before it is sent. `method` includes the service. */
export type StepCallCheck = (method: string, args: Uint8Array) => void

/** By the value of `STEP_KEY`. */
const checks = new Map<string | undefined, StepCallCheck>()

/** Passes the outgoing calls of a step to `check`, until the returned function is called. */
export function checkCallsOfStep(step: string, check: StepCallCheck): () => void {
  checks.set(step, check)
  return () => {
    if (checks.get(step) === check) checks.delete(step)
  }
}

export function stepCallCheckOf(metadata: Readonly<Record<string, string>>): StepCallCheck | undefined {
  return checks.size === 0 ? undefined : checks.get(metadata[STEP_KEY])
}

/** Metadata key of the position of a call in its step, by which a barrier tells a second call from a retry of the first. */
export const POSITION_KEY = 'fenbu-step-call'

/** A call that a run of a step makes. */
export interface CountedCall {
  /** The value of `POSITION_KEY`. */
  readonly position: string
  /** Lets the step retry the call. */
  failed(): void
}

/** `step` is the value of `STEP_KEY`. Returns undefined unless that step is running, and its position is known. */
type CallCounter = (step: string, method: string, args: Uint8Array) => CountedCall | undefined

let counter: CallCounter | undefined

/** Sets the function that counts the outgoing calls of the running step. */
export function countStepCallsWith(count: CallCounter): void {
  counter = count
}

export function countStepCall(
  metadata: Readonly<Record<string, string>>,
  { group, service }: { readonly group: string; readonly service: string },
  method: string,
  args: Uint8Array,
): CountedCall | undefined {
  const step = metadata[STEP_KEY]
  return step === undefined ? undefined : counter?.(step, `${group}/${service}.${method}`, args)
}
