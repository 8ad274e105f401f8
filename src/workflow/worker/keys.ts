import { shownError } from '../../platform/base/index.ts'
import { KEY_BYTES_MAX } from '../../sql/internal.ts'
import type { Defect, Run } from '../core/index.ts'
import { placeKeyOf } from '../options.ts'
import { decode } from '../values.ts'
import type { Definition } from './running-function.ts'

/** Calls the function `perKey.key`. A run for which it gives no key must become stuck. */
export function keyOfRun(
  { record }: Run,
  { key: keyFunction }: NonNullable<Definition['perKey']>,
): string | Defect {
  const invalid = (reason: string): Defect => ({
    code: 'WORKFLOW_FUNCTION_INVALID',
    message: `the function perKey.key has given no key for the input (${reason})`,
  })

  let key: unknown
  try {
    key = keyFunction(decode(record.input))

    // The rejection of an async function must not end the process.
    if (typeof key === 'object') Promise.resolve(key).catch(() => {})
  } catch (error) {
    return invalid(shownError(error))
  }

  // The message is logged, so it must not quote a part of the input.
  try {
    return placeKeyOf(key)
  } catch {
    return invalid(
      `its result of the type ${typeof key} is no integer, and no text of 1 to ${KEY_BYTES_MAX} bytes without a NUL`,
    )
  }
}
