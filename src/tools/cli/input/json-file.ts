import { parseJsonText, readInput } from '../../../platform/config/index.ts'
import { cliError } from '../errors.ts'

/** Reads a JSON file that may have comments, trailing commas and a byte order mark. Throws `CLI_ARGUMENT_INVALID`. */
export async function readJsonFile(
  flag: string,
  file: string,
  options?: Parameters<typeof parseJsonText>[1],
): Promise<unknown> {
  try {
    return await parseJsonText(await readInput(file), options)
  } catch (cause) {
    if (cause instanceof RangeError)
      throw cliError('CLI_ARGUMENT_INVALID', `${flag} ${file}: ${cause.message}`)
    throw cliError('CLI_ARGUMENT_INVALID', `${flag} ${file} cannot be read as JSON`, { cause })
  }
}
