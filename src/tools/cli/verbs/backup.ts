import { Command, Option } from 'commander'
import { type CredentialFlags, readCredentials, withCredentialFlags } from '../clients/admin-credentials.ts'
import { cliError } from '../errors.ts'
import { withHome } from '../input/paths.ts'
import { duration } from '../input/quantities.ts'
import { readSecret } from '../input/secret.ts'
import { withUrlFlag } from '../input/url-flag.ts'
import { printBackup, printWarnings, withBackupProgress } from '../output/backup-progress.ts'
import { printJson } from '../output/output.ts'
import { serverAddresses } from '../server/server-addresses.ts'

interface BackupFlags extends CredentialFlags {
  readonly url?: string
  readonly adminSecretFile?: string
  readonly timeoutMs: number
  readonly force: boolean
  readonly verify?: true
  readonly scratch?: string
  readonly checksumsOnly?: true
  readonly json?: true
}

const URL_DEFAULT = 'fenbu://127.0.0.1:7430'

const EXAMPLES = `
Examples:
  fenbu backup monday.backup                    back up the server at 127.0.0.1:7430
  fenbu backup monday.backup --url fenbu://10.0.0.1,10.0.0.2 --cluster-secret-file secret
                                                back up a cluster through the first member that can
  fenbu backup monday.backup --verify           check an existing file with a trial restore

The server keeps serving. The file has everything that was acknowledged before the command began. It appears only
once it is complete and its checksums match, and only its owner can read it. To use it, see: fenbu restore --help`

export function backupCommand(): Command {
  const verb = new Command('backup')
    .description('Back up a running server or cluster into a file.')
    .argument('<file>', 'the backup file', withHome)
    .option('--force', 'replace the file if it exists', false)
    .addOption(
      new Option(
        '--verify',
        'only check the existing file, and restore it into a temporary directory',
      ).conflicts(['force', 'url', 'server']),
    )
    .option(
      '--scratch <folder>',
      "with --verify: directory for the trial restore (default: the system's temporary one)",
      withHome,
    )
    .addOption(new Option('--checksums-only', 'with --verify: skip the trial restore').conflicts('scratch'))
    .option(
      '--timeout-ms <ms>',
      'time limit for each response of the server',
      duration(1, 86_400_000),
      120_000,
    )
    .option('--json', 'print JSON')
    .addOption(
      new Option('--admin-secret-file <file>', 'file with the admin secret of a standalone server').conflicts(
        'clusterSecretFile',
      ),
    )
  const about = `the server, or several members as fenbu://a,b (default: ${URL_DEFAULT})`
  withUrlFlag(verb, { about, isOptional: true })
  return withCredentialFlags(verb).addHelpText('after', EXAMPLES).action(backUp)
}

async function backUp(file: string, flags: BackupFlags): Promise<void> {
  const { createBackup, verifyBackup } = await import('../../../server/index.ts')
  const { adminSecretFile, timeoutMs, force, scratch, checksumsOnly = false } = flags
  if (!flags.verify && (scratch !== undefined || checksumsOnly))
    throw cliError('CLI_ARGUMENT_INVALID', '--scratch and --checksums-only need --verify')
  const servers = serverAddresses(flags.url ?? URL_DEFAULT)
  const credentials = {
    ...(await readCredentials(flags)),
    ...(adminSecretFile !== undefined && { secret: readSecret('--admin-secret-file', adminSecretFile) }),
  }
  const backup = await withBackupProgress((progress) =>
    flags.verify
      ? verifyBackup(file, { ...progress, checksumsOnly, ...(scratch !== undefined && { scratch }) })
      : createBackup(file, { servers, credentials, timeoutMs, force, ...progress }),
  )
  printWarnings(backup)
  if (flags.json) printJson(backup)
  else printBackup(backup)
}
