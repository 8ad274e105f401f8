import type { StandardSchema } from '../../platform/base/index.ts'
import type { BranchOutcome } from './protocol.ts'

/** The extra methods that `defineService` needs for a `participant`: `methods: { ...PARTICIPANT_METHODS, take }`. */
export const PARTICIPANT_METHODS: {
  readonly fenbuPart: {
    readonly input: readonly [
      StandardSchema<'prepared' | BranchOutcome>,
      StandardSchema<string>,
      StandardSchema<string>,
    ]
    readonly output: StandardSchema<'absent' | 'prepared' | BranchOutcome>
  }
} = { fenbuPart: { input: [text(), text(), text()], output: text() } }

/** Accepts any string. Both sides check the values themselves, because a service may have no definition. */
function text<Text extends string>(): StandardSchema<Text> {
  const validate = (value: unknown) =>
    typeof value === 'string' ? { value: value as Text } : { issues: [{ message: 'expected a text' }] }
  return { '~standard': { version: 1, vendor: 'fenbu', validate } }
}
