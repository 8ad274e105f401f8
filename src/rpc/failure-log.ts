import { randomBytes } from 'node:crypto'
import { describedWithStack, isLogging, log } from '../platform/telemetry/index.ts'

type LoggedFailure = {
  readonly id: string
  readonly error: unknown
  readonly service?: string
  readonly method?: string
}

/** Returns the id that a caller gets in place of a hidden message, and under which the error is logged. */
export function newFailureId(): string {
  return randomBytes(4).toString('hex')
}

/** Reports the hidden error of `what` as a log record or, without a logger, as a process warning. */
export function logFailure(what: string, fields: LoggedFailure): void {
  if (isLogging()) log('handler.failed', fields)
  else
    process.emitWarning(`${what} failed (id ${fields.id})`, {
      type: 'FenbuHandlerFailure',
      detail: describedWithStack(fields.error),
    })
}
