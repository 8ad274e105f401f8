import { invalidOption, optionError, shownError, stringifyJson } from '../../platform/base/index.ts'
import { warnOfLostMessage } from '../../platform/telemetry/index.ts'

/** Serialises an event or a step input, which another process may have to read. `receiver` names its topic or step. */
export function jsonOf(where: string, name: string, value: unknown, receiver: string): string {
  let text: string | undefined
  try {
    text = stringifyJson(value)
  } catch (cause) {
    const advice = "a bigint goes as String(id), or make ids with form: 'decimal'"
    throw optionError('OPTION_INVALID', `${where}: ${name} is kept as JSON (${advice}): ${shownError(cause)}`)
  }
  if (text === undefined) throw invalidOption(where, name, value, 'a JSON value')
  warnOfLostMessage(`${where} to ${receiver}`, value, text)
  return text
}
