import { type Issue, issueText } from '../../core/index.ts'

/** What a handler returned does not fit its schema. Issues may quote the value, so they stay in this process. */
export class InvalidAnswer extends Error {
  readonly issues: readonly Issue[]

  constructor(issues: readonly Issue[], options: { readonly cause?: unknown } = {}) {
    super(`the answer does not fit its schema: ${issues.map(issueText).join('; ')}`, options)
    this.name = 'InvalidAnswer'
    this.issues = issues
  }
}

/** Also of a proxy that throws when it is looked at. */
export function isInvalidAnswer(error: unknown): error is InvalidAnswer {
  try {
    return error instanceof InvalidAnswer
  } catch {
    return false
  }
}
