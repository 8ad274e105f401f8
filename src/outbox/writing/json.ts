import { invalidOption, optionError, shown, shownError, stringifyJson } from '../../platform/base/index.ts'

/**
 * Serialises an event or a step's input, which another process may have to read. `receiver` names its topic or step.
 * Throws `OPTION_INVALID` for a value that JSON would damage.
 */
export function jsonOf(where: string, name: 'event' | 'input', value: unknown, receiver: string): string {
  let text: string | undefined
  try {
    // A step declares one type for its caller and its functions, so a `Date` must not reach them as a string.
    text = stringifyJson(value, name === 'input')
  } catch (cause) {
    const reason = shownError(cause)
    const advice = /BigInt/.test(reason)
      ? "; a bigint goes as String(id), or make ids with form: 'decimal'"
      : ''
    throw optionError(
      'OPTION_INVALID',
      `${where}: the ${name} for ${shown(receiver)} is kept as JSON: ${reason}${advice}`,
    )
  }
  if (text === undefined) throw invalidOption(where, name, value, 'a JSON value')
  return text
}
