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
