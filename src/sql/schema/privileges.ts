import { errorMessage, isFenbuError } from '../../platform/base/index.ts'
import { classifySqlError, isDeniedObject, withMysqlMessage } from '../connection/index.ts'

/**
 * True if PostgreSQL, MySQL or MariaDB has refused a statement for lack of a privilege. Only then may a message
 * advise a grant or a migration. `error` is that of a driver, or one of fenbu that has it as its cause.
 */
export function lacksPrivilege(error: unknown): boolean {
  if (isFenbuError(error)) return lacksPrivilege(error.cause)
  if (isDeniedObject(error) || classifySqlError('mysql', error) === 'missing-privilege') return true

  // With a binary log, MySQL refuses to create a trigger with an error of its own.
  return /\bSUPER privilege\b/.test(errorMessage(error))
}

/**
 * Rethrows the error of `XA RECOVER`. MySQL reports a missing privilege as "XAER_RMERR: Fatal error occurred in the
 * transaction branch - check your data for consistency". That message is replaced, and the driver's codes are kept.
 */
export function rethrowXaRecoverError(error: unknown): never {
  if (classifySqlError('mysql', error) !== 'xa-failed') throw error

  throw withMysqlMessage(error, 'the user may not run XA RECOVER; grant it XA_RECOVER_ADMIN on *.*')
}
