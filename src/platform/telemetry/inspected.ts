import { inspect } from 'node:util'
import { describeCauses, describeError, hideSecrets, printableLines } from '../base/index.ts'

const LENGTH_MAX = 6_000

/** The detail of a warning: an error with its stack and properties, but without credentials. Never throws. */
export function inspected(error: unknown): string {
  const description = describeError(error)
  try {
    const text = printableLines(hideSecrets(inspect(error).slice(0, 2 * LENGTH_MAX)).slice(0, LENGTH_MAX))
    // `inspect` stops at the second cause, and a long message would displace even the first.
    return describeCauses(error) === '' ? text : `${description}\n${text}`
  } catch {
    return description
  }
}
