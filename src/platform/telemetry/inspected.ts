import { inspect } from 'node:util'
import { shownError } from '../base/index.ts'

/** Formats an error with its stack and causes. Safe even if a getter throws. */
export function inspected(error: unknown): string {
  try {
    return inspect(error)
  } catch {
    return shownError(error)
  }
}
