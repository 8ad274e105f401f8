import { isFenbuError } from '../../../base/index.ts'

/** Undefined if it fails with that code. */
export async function unless<Result>(code: string, operation: Promise<Result>): Promise<Result | undefined> {
  try {
    return await operation
  } catch (error) {
    if (isFenbuError(error, code)) return undefined
    throw error
  }
}
