import { quotingIssues } from '../../../platform/base/index.ts'
import { type Issue, issueText } from '../../core/index.ts'

/** A handler's result does not match its schema. The issues may quote the value, so they are not sent to the caller. */
export class InvalidAnswer extends Error {
  readonly issues: readonly Issue[]

  constructor(issues: readonly Issue[], options: { readonly cause?: unknown } = {}) {
    super(`the result does not match its schema: ${issues.map(issueText).join('; ')}`, options)
    this.name = 'InvalidAnswer'
    this.issues = issues
    quotingIssues(this, issues)
  }
}

/** Safe even for a proxy whose traps throw. */
export function isInvalidAnswer(error: unknown): error is InvalidAnswer {
  try {
    return error instanceof InvalidAnswer
  } catch {
    return false
  }
}
