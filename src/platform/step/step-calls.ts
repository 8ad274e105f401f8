// A barrier sees only the key of a step, so only the caller can tell that two calls with that key are different work.
import { createHash } from 'node:crypto'
import type { AddedMetadata, OutgoingCall } from '../async-context/internal.ts'
import type { RunningStep } from './step.ts'

/** Metadata key of the position of a call in its step, by which a barrier tells a second call from a retry of the first. */
export const POSITION_KEY = 'fenbu-step-call'

/** Throws to refuse a call before it is sent. `method` includes the service. */
type StepCallCheck = (method: string, args: Uint8Array) => void

/** By the value of `STEP_KEY`. */
const checks = new Map<string, StepCallCheck>()

/** Passes the outgoing calls of a step to `check`, until the returned function is called. */
export function checkCallsOfStep(step: string, check: StepCallCheck): () => void {
  checks.set(step, check)
  return () => {
    if (checks.get(step) === check) checks.delete(step)
  }
}

/** Passes a call to the check of the step that it carries, if there is one. */
export function checkStepCall(step: string, { service, method, args }: OutgoingCall): void {
  checks.get(step)?.(`${service}.${method}`, args)
}

/** The calls of one method in one run of a step. */
interface Calls {
  count: number
  /** Those that have failed, and have not been retried. */
  readonly failed: { readonly number: number; readonly args: Buffer }[]
}

/** For each run of a step, by method. */
const callsOfSteps = new WeakMap<RunningStep, Map<string, Calls>>()

/**
 * To a barrier, a second call of a method looks like a retry of the step. The caller therefore numbers its calls, and a barrier
 * refuses another number than the one that it has stored. Only the provider knows whether the method is guarded, and in which
 * database.
 */
export function countStepCall(step: RunningStep, call: OutgoingCall): AddedMetadata | undefined {
  // A caller that sends no position may send one when it retries the step.
  if (step.origin && step.origin.digest === undefined) return undefined

  const method = `${call.group}/${call.service}.${call.method}`
  const byMethod = callsOfSteps.get(step) ?? new Map<string, Calls>()
  const calls = byMethod.get(method) ?? { count: 0, failed: [] }
  callsOfSteps.set(step, byMethod.set(method, calls))

  // The retry of a failed call gets its number again.
  const args = Buffer.from(call.args)
  const retried = calls.failed.findIndex((failed) => failed.args.equals(args))
  const number = retried < 0 ? ++calls.count : calls.failed.splice(retried, 1)[0]!.number
  return {
    required: { [POSITION_KEY]: positionOf(step, number) },
    failed: () => void calls.failed.push({ number, args }),
  }
}

/** A service in between adds the call or message by which the step has reached it. */
function positionOf({ method, origin }: RunningStep, number: number): string {
  if (origin === undefined) return String(number)
  const caller = JSON.stringify([method, origin.subscription, origin.digest])
  return `${number} in ${createHash('sha256').update(caller).digest('base64url')}`
}
