// The meaning of a provider's error for its instance, and for the further attempts of the call.
import { causedByCaller } from '../../../governance/internal.ts'
import type { FenbuError } from '../../../platform/base/index.ts'
import { rpcError } from '../../core/index.ts'
import { remoteCallerCause } from '../../policy/caller-cause.ts'
import { pushBackOf, refusalOf } from '../retry/refusal.ts'
import type { RetryState } from '../retry/retry-state.ts'
import type { Attempt } from './attempt.ts'
import type { Attempts } from './attempts.ts'
import { evidenceOf } from './error-evidence.ts'
import { nameOf, type Request } from './request.ts'

/** An error that an attempt has received. */
interface AttemptError {
  readonly attempt: Attempt
  readonly error: FenbuError
  readonly nowMs: number
}

interface RefusalVerdict {
  /** The error for the caller, if no further attempt succeeds. */
  readonly error: FenbuError
  /** False if a retry cannot help. */
  readonly worthwhile: boolean
  /** The time until the instance accepts calls again, if that is known, in ms. */
  readonly delayMs: number | undefined
}

/** Ends an attempt with an error that is not retried. `isLate`: the call's deadline has passed or is about to. */
export function endWithError(
  request: Request,
  attempts: Attempts,
  { attempt, error, nowMs }: AttemptError,
  handlerMicros: number | undefined,
  isLate: boolean,
): void {
  // An error that this caller has caused, for example by allowing too little time, must not count against the instance
  // like others. All callers share its breaker and its health.
  const outcome = evidenceOf(error, handlerMicros, attempt.streaming)
  const isCutShort = request.shortened && outcome !== 'withdrawn' && isLate
  const cause = isCutShort ? 'deadline' : remoteCallerCause(error, request.shortened)
  let counted = outcome
  if (cause !== undefined) {
    causedByCaller(error, cause)
    counted = isCutShort ? attempt.timedOut(nowMs) : 'withdrawn'
  }
  attempts.ended(attempt, error.code, counted, handlerMicros, nowMs)

  // An error from a healthy instance is the response of the call. After any other, a parallel attempt may still succeed.
  if (outcome === 'ok') attempts.withdrawOthers(undefined, nowMs)
}

/**
 * Continues the `VersionSearch` after an instance has refused the version that was assumed for it. Returns the attempt to send
 * next, which is undefined if a parallel one continues instead, or else the error with which the refused attempt must end.
 */
export function redirectVersion(
  request: Request,
  attempts: Attempts,
  { attempt, error, nowMs }: AttemptError,
  mayResend: boolean,
  random: () => number,
): { readonly attempt: Attempt | undefined } | { readonly error: FenbuError } {
  const { search } = attempt
  const { assumed } = attempt.instance
  if (error.code !== 'RPC_NO_SUCH_SERVICE' || search === undefined || assumed === undefined) return { error }

  if (!search.isExhausted && mayResend) {
    assumed.refused(nowMs)
    return { attempt: attempts.redirect(attempt, search, nowMs, random) }
  }

  // The server has no matching version at all. It may be starting, and about to provide 1.0.0.
  assumed.forgetRefusal()

  // Only this instance was asked for the consumer's range, and another one may have a version within it.
  const isListed = assumed.fallback !== undefined
  if (isListed && mayResend) {
    assumed.fallbackRefused(nowMs)
    const next = attempts.redirectInRange(attempt, search, nowMs, random)
    if (next !== undefined) return { attempt: next }
  }

  // As with any registry, a consumer that no entry of the list matches gets `RPC_NO_INSTANCE`.
  const what = `${nameOf(request)}: no instance matches; ${attempt.instance.channel.name} answered: ${error.message}`
  return { error: isListed ? error : rpcError('RPC_NO_INSTANCE', what, { cause: error }) }
}

/** Ends an attempt that the provider has refused without running it, and decides whether a retry can help. */
export function endRefused(
  request: Request,
  attempts: Attempts,
  retryState: RetryState,
  { attempt, error, nowMs }: AttemptError,
): RefusalVerdict {
  const cause = remoteCallerCause(error, request.shortened)
  attempts.ended(attempt, error.code, cause === undefined ? 'refused' : 'withdrawn', undefined, nowMs)

  const pushBackMs = retryState.pushedBack(attempt.instance, pushBackOf(error), nowMs)
  const refusal = refusalOf(error)
  if (cause !== undefined) causedByCaller(refusal, cause)

  // Behind an address of a static list, a new connection may reach another server.
  const isStopping = error.code === 'RPC_DRAINING' || error.code === 'RPC_UNREACHABLE'
  const isReplaceable = isStopping && request.target.isStatic
  const delayMs = pushBackMs ?? (isReplaceable ? retryState.replacementDelayMs(nowMs) : undefined)

  // A retry needs an untried instance, or a time at which this one accepts calls again. A refusal that the caller has caused
  // is never retried: that would spend the retry budget and hold a bulkhead permit, which other callers need.
  const worthwhile = cause === undefined && (delayMs !== undefined || retryState.untried)
  return { error: refusal, worthwhile, delayMs }
}
