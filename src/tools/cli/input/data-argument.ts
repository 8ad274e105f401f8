import { readInput } from '../../../platform/config/index.ts'
import { cliError } from '../errors.ts'

/** Returns the argument as UTF-8, or all of standard input if there is no argument. */
export async function dataArgument(text: string | undefined): Promise<Uint8Array> {
  return text === undefined ? new Uint8Array(await readStandardInput()) : new TextEncoder().encode(text)
}

/** Throws `CLI_INPUT_INVALID`. */
export async function readStandardInput(): Promise<Uint8Array> {
  try {
    return await readInput(process.stdin)
  } catch (cause) {
    throw cliError('CLI_INPUT_INVALID', 'standard input cannot be read', { cause })
  }
}
