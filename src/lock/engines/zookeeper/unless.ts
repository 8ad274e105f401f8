import { isFenbuError } from '../../../base/index.ts'

/** Returns the result of the operation, or undefined if it fails with this code. */
export async function unless<Result>(code: string, operation: Promise<Result>): Promise<Result | undefined> {
  try {
    return await operation
  } catch (error) {
    if (isFenbuError(error, code)) return undefined
    throw error
  }
}
