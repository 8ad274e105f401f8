import { describeError, type FenbuError, STORED_ERROR_LENGTH_MAX } from '../../../platform/base/index.ts'
import { UserHook } from '../../../platform/telemetry/index.ts'
import { ERROR_CODE, type RemoteFailure, rpcError } from '../../core/index.ts'
import { logFailure, newFailureId } from '../../failure-log.ts'
import { withCallerCause } from '../../policy/caller-cause.ts'
import { pushBackDetails } from '../../policy/push-back.ts'
import { hiddenFailureOf, publicFailureOf } from '../../public-failure.ts'
import { isInvalidAnswer } from '../schema/invalid-answer.ts'

const ON_HANDLER_FAILURE = new UserHook('onHandlerFailure', 'FenbuHandlerFailure')

/** An error of a handler whose text is hidden from the caller. Passed to `onHandlerFailure`. */
export interface HandlerFailure {
  /** Correlation id, which also appears in the caller's error message. */
  readonly id: string
  readonly service: string
  readonly method: string
  readonly error: unknown
}

/**
 * Converts a handler's error to its wire form. A public error keeps its code, message and details, and has the outcome
 * that the handler declared. Any other error is reported locally, and the caller receives an id in place of its message.
 */
export function failureForCaller(
  error: unknown,
  service: string,
  method: string,
  report: (failure: HandlerFailure) => void,
): RemoteFailure {
  const visible = publicFailureOf(error)
  if (visible !== undefined) return withCallerCause(visible, error)
  const id = newFailureId()
  // If the hook fails, its warning is the only record of the handler's error.
  ON_HANDLER_FAILURE.call(
    () => report({ id, service, method, error }),
    () => `with failure ${id} (${describeError(error, STORED_ERROR_LENGTH_MAX)})`,
  )

  const name = `${service}.${method}`
  const hidden: RemoteFailure = isInvalidAnswer(error)
    ? {
        code: 'RPC_OUTPUT_INVALID',
        outcome: 'executed',
        message: `${name} ran, but its result does not match its schema; the issues are in its provider's log, under id ${id}`,
        details: undefined,
      }
    : hiddenFailureOf(error, `${name} failed; the error is in its provider's log, under id ${id}`)
  return withCallerCause(hidden, error)
}

/** Returns the code for the metrics of a handler's error, which is the code that the caller receives. */
export function codeOf(error: unknown): string {
  if (isInvalidAnswer(error)) return 'RPC_OUTPUT_INVALID'
  const { code } = publicFailureOf(error) ?? hiddenFailureOf(error, '')
  return ERROR_CODE.test(code) ? code : 'RPC_INTERNAL'
}

/** The error for a caller that does not support streams. The stream is not iterated, so a generator never starts. */
export function streamsUnsupported(service: string, method: string): FenbuError {
  return rpcError(
    'RPC_STREAMS_UNSUPPORTED',
    `${service}.${method} returned a stream, but the caller does not support streams`,
  )
}

/** Converts an error raised by the server itself to its wire form. */
export function failureOf(error: FenbuError): RemoteFailure {
  const { code, outcome, message } = error
  const details = pushBackDetails(error)
  return withCallerCause({ code, outcome, message, details }, error, details)
}

/** The default `onHandlerFailure`: a log record or, without a logger, a process warning. */
export function warnOfFailure({ id, service, method, error }: HandlerFailure): void {
  logFailure(`handler ${service}.${method}`, { service, method, id, error })
}
