import { randomBytes } from 'node:crypto'
import type { FenbuError } from '../../../base/index.ts'
import { inspected } from '../../../telemetry/index.ts'
import { ERROR_CODE, type RemoteFailure, rpcError } from '../../core/index.ts'
import { pushBackDetails } from '../../policy/push-back.ts'
import { publicFailureOf } from '../../public-failure.ts'
import { isInvalidAnswer } from '../schema/invalid-answer.ts'

/** What this process is told of a handler's failure that its caller must not see. */
export interface HandlerFailure {
  /** Also in the message that the caller gets. */
  readonly id: string
  readonly service: string
  readonly method: string
  readonly error: unknown
}

/**
 * How a handler's error crosses. A FenbuError with its code, message and details, and with the outcome that the
 * handler declared; anything else stays here, under an id that the caller is given.
 */
export function failureForCaller(
  error: unknown,
  service: string,
  method: string,
  report: (failure: HandlerFailure) => void,
): RemoteFailure {
  const visible = publicFailureOf(error)
  if (visible !== undefined) return visible
  const id = randomBytes(4).toString('hex')
  reportSafely({ id, service, method, error }, report)
  const name = `${service}.${method}`
  return isInvalidAnswer(error)
    ? {
        code: 'RPC_OUTPUT_INVALID',
        outcome: 'executed',
        message: `${name} ran, but its answer does not fit its schema; the issues are in its provider's log, under id ${id}`,
        details: undefined,
      }
    : {
        code: 'RPC_INTERNAL',
        outcome: 'unknown',
        message: `${name} failed; the error is in its provider's log, under id ${id}`,
        details: undefined,
      }
}

/** The code under which a handler's error is counted: the one that its caller is told. */
export function codeOf(error: unknown): string {
  const visible = publicFailureOf(error)?.code
  if (visible !== undefined && ERROR_CODE.test(visible)) return visible
  return isInvalidAnswer(error) ? 'RPC_OUTPUT_INVALID' : 'RPC_INTERNAL'
}

/** A listener that fails must not cost the caller its answer. */
function reportSafely(failure: HandlerFailure, report: (failure: HandlerFailure) => void): void {
  try {
    report(failure)
  } catch (error) {
    process.emitWarning(`onHandlerFailure failed with failure ${failure.id}`, {
      type: 'FenbuHandlerFailure',
      detail: inspected(error),
    })
  }
}

/** The answer to a caller that cannot take a stream. Nobody iterates it, so a generator never starts. */
export function streamsUnsupported(service: string, method: string): FenbuError {
  return rpcError(
    'RPC_STREAMS_UNSUPPORTED',
    `${service}.${method} returned a stream, and the caller has not announced that it takes streams`,
  )
}

/** An error of this side as it crosses. */
export function failureOf(error: FenbuError): RemoteFailure {
  const { code, outcome, message } = error
  return { code, outcome, message, details: pushBackDetails(error) }
}

/** Without a listener the failure is at least on the standard error stream. */
export function warnOfFailure({ id, service, method, error }: HandlerFailure): void {
  process.emitWarning(`handler ${service}.${method} failed (id ${id})`, {
    type: 'FenbuHandlerFailure',
    detail: inspected(error),
  })
}
