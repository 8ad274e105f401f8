import { invalidOption, optionError, shownError, stringifyJson } from '../../base/index.ts'

/** An event or the input of a step as it is kept, for whichever process goes on with it. */
export function jsonOf(where: string, name: string, value: unknown): string {
  let text: string | undefined
  try {
    text = stringifyJson(value)
  } catch (cause) {
    const advice = "a bigint goes as String(id), or make ids with form: 'decimal'"
    throw optionError('OPTION_INVALID', `${where}: ${name} is kept as JSON (${advice}): ${shownError(cause)}`)
  }
  if (text === undefined) throw invalidOption(where, name, value, 'what JSON can say')
  return text
}
