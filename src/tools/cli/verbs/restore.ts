import { existsSync } from 'node:fs'
import { Command, Option } from 'commander'
import type { ConsensusName, RestoreResult } from '../../../server/index.ts'
import { cliError } from '../errors.ts'
import { wholeNumber } from '../input/numbers.ts'
import { withHome } from '../input/paths.ts'
import { printBackup, printWarnings, withBackupProgress } from '../output/backup-progress.ts'
import { print, printJson } from '../output/output.ts'
import { startCommand } from '../server/start-command.ts'

interface RestoreFlags {
  readonly data: string
  readonly cluster?: string
  readonly consensus?: ConsensusName
  readonly ledger: string
  readonly newLedger: boolean
  readonly idGap: number
  readonly force: boolean
  readonly json?: true
}

const EXAMPLES = `
Examples:
  fenbu restore monday.backup --data fenbu-data --ledger restores --new-ledger
                                      the first restore, as a standalone server
  fenbu restore monday.backup --data a,b,c --cluster 10.0.0.1:7430,10.0.0.2:7430,10.0.0.3:7430 --ledger restores
                                      as a cluster; move each directory to the machine with its address

The backup may come from a standalone server or from any cluster. Stop the old servers before you start the new ones.
Sessions and locks end, and fencing tokens continue above the old ones.`

export function restoreCommand(): Command {
  return new Command('restore')
    .description('Create the data directories of a server or a cluster from a backup.')
    .argument('<file>', 'a file that fenbu backup wrote', withHome)
    .requiredOption(
      '--data <folders>',
      'data directory; with --cluster, one for each member, separated by commas',
    )
    .option(
      '--cluster <addresses>',
      'comma-separated host:port of the new members (default: a standalone server)',
    )
    .addOption(
      new Option(
        '--consensus <protocol>',
        "consensus protocol of the new cluster (default: the backup's, or raft)",
      ).choices(['raft', 'zab', 'paxos']),
    )
    .requiredOption(
      '--ledger <folder>',
      'directory that records restores so that fencing tokens never repeat; always use the same one, and keep it with the backups',
      withHome,
    )
    .option('--new-ledger', 'create the ledger; use only for the first restore', false)
    .option(
      '--id-gap <count>',
      'ids that each segment or strict generator skips; must exceed the number issued since the backup',
      wholeNumber(0, 10 ** 15),
      10 ** 9,
    )
    .option('--force', "replace a server's data in the directories", false)
    .option('--json', 'print JSON')
    .addHelpText('after', EXAMPLES)
    .action(restore)
}

async function restore(file: string, { data, cluster, json, ...rest }: RestoreFlags): Promise<void> {
  const { restoreBackup } = await import('../../../server/index.ts')
  const list = (text: string): string[] => text.split(/\s*,\s*/)
  if (cluster === undefined && data.includes(',') && !existsSync(withHome(data)))
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `--data ${data} lists several directories; add --cluster with an address for each. If the comma is part of a name, create that directory first`,
    )
  // A shell expands only the first ~ of a list.
  const targets =
    cluster === undefined
      ? { data: [withHome(data)] }
      : { data: list(data).map(withHome), cluster: list(cluster) }
  const result = await withBackupProgress((progress) =>
    restoreBackup(file, { ...rest, ...targets, ...progress }),
  )
  printWarnings(result.backup)
  if (json) printJson(result)
  else await show(result, rest.idGap)
}

async function show({ backup, servers, consensus, idCounters }: RestoreResult, idGap: number): Promise<void> {
  const { parseAddress } = await import('../../../platform/host/index.ts')
  printBackup(backup)
  if (idCounters > 0) print(`id counters advanced by ${idGap}: ${idCounters}`)
  print('restored; add your TLS and authentication flags, and start:')
  const members = servers.map(({ address }) => address).join()
  for (const { data, address } of servers) {
    const own = address === undefined ? undefined : parseAddress(address)
    const asMember = own && { ...own, cluster: members, consensus: consensus !== 'raft' && consensus }
    print(`  ${startCommand({ data, ...asMember })}`)
  }
}
