import type { Command } from 'commander'
import { isFenbuError } from '../../../platform/base/index.ts'
import type { ClientCredentials } from '../../../rpc/index.ts'
import { cliError } from '../errors.ts'
import { readFlagFile } from './tls.ts'

/** The flags with which a command authenticates to RPC providers. */
export interface ProviderFlags {
  readonly tlsProviders?: true
  readonly providerCredentialsFile?: string
  readonly dubbo?: true
}

const FLAG = '--provider-credentials-file'

export function withProviderFlags(verb: Command): Command {
  return verb
    .option('--tls-providers', 'use TLS for the providers too, with the same files')
    .option(
      `${FLAG} <file>`,
      'JSON file with the credentials for the providers: {"name","secret"} or {"token"}',
    )
}

/** Reads the option `credentials` of an RPC client from the file, if one is given. Throws `CLI_ARGUMENT_INVALID`. */
export async function readProviderCredentials(flags: ProviderFlags): Promise<ClientCredentials | undefined> {
  const { providerCredentialsFile: file, tlsProviders = false } = flags
  if (file === undefined) return undefined
  if (flags.dubbo) throw cliError('CLI_ARGUMENT_INVALID', `--dubbo does not support ${FLAG}`)
  const { name, text } = readFlagFile(FLAG, file)
  const { checkCredentials } = await import('../../../rpc/client/index.ts')

  // The errors of the parser and of the check may quote the secret, so neither is passed on.
  try {
    const credentials = JSON.parse(text) as ClientCredentials
    checkCredentials(credentials, tlsProviders)
    return credentials
  } catch (error) {
    if (!(error instanceof SyntaxError) && !isFenbuError(error)) throw error
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `${name} holds no valid credentials; write {"name":"…","secret":"…"} with a secret of at least 16 bytes, or {"token":"…"}, which needs --tls-providers or "plainText":true`,
    )
  }
}
