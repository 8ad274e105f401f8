import { checkServerSecret } from '../../../platform/host/index.ts'
import { readFlagFile } from './tls.ts'

/**
 * Reads the secret of a server or cluster from a file, without surrounding white space. Throws `CLI_ARGUMENT_INVALID`
 * and `OPTION_INVALID`.
 */
export function readSecret(flag: string, file: string): string {
  const { name, text } = readFlagFile(flag, file)
  const secret = text.trim()
  checkServerSecret(name, secret)
  return secret
}
