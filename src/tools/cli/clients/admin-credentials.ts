import type { Command } from 'commander'
import type { PeerCredentials } from '../../../server/cluster/peers/index.ts'
import { withHome } from '../input/paths.ts'
import { readSecret } from '../input/secret.ts'
import { readTls, type TlsFlags, withTlsFlags } from '../input/tls.ts'
import { readUsersFile } from '../server/users-file.ts'

/** The flags with which an admin command authenticates to a cluster. */
export interface CredentialFlags extends TlsFlags {
  readonly users?: string
  readonly clusterSecretFile?: string
  readonly clusterCertificateName?: string
}

export function withCredentialFlags(verb: Command): Command {
  verb
    .option('--users <file>', "the server's users file, which holds its secret", withHome)
    .option('--cluster-secret-file <file>', 'file with the shared secret of the cluster')
    .option(
      '--cluster-certificate-name <name>',
      "name in the members' certificates, which --tls-cert must carry too",
    )
  return withTlsFlags(verb, 'verifies the servers and enables TLS')
}

/** Reads the files that the flags name. Throws `CLI_ARGUMENT_INVALID`. */
export async function readCredentials(flags: CredentialFlags): Promise<PeerCredentials> {
  const { clusterSecretFile: file, clusterCertificateName: certificateName } = flags
  const tls = readTls(flags)
  // As on the server, the two flags for a cluster override the users file.
  const users = (file ?? certificateName) === undefined ? flags.users : undefined
  return {
    ...(users !== undefined && { secret: (await readUsersFile(users)).secret }),
    ...(file !== undefined && { secret: readSecret('--cluster-secret-file', file) }),
    ...(certificateName !== undefined && { certificateName }),
    ...(tls && { tls }),
  }
}
