import { isFenbuError, shownError } from '../../platform/base/index.ts'
import { driverErrorOf } from '../clients/internal.ts'
import { txError } from '../errors.ts'
import { lacksPrivilege } from '../schema/privileges.ts'

/** Turns a failure to set up the tables into `TX_UNAVAILABLE`. */
export async function reaching<Result>(where: string, action: () => Promise<Result>): Promise<Result> {
  try {
    return await action()
  } catch (cause) {
    if (isFenbuError(cause)) throw cause
    const error = driverErrorOf(cause)
    const advice = lacksPrivilege(error)
      ? '; if the role may not create tables, run fenbu schema migrate'
      : ''
    const text = `${where}: the database cannot be used (${shownError(error)})${advice}`
    throw txError('TX_UNAVAILABLE', text, { cause })
  }
}
