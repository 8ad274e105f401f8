import { Command } from 'commander'
import { sleep } from '../../../platform/base/index.ts'
import type {
  AdminRequest,
  MemberHealth,
  MemberReports,
  NodeName,
  NodeReport,
  RemainingQuorum,
} from '../../../server/cluster/peers/index.ts'
import { type CredentialFlags, readCredentials, withCredentialFlags } from '../clients/admin-credentials.ts'
import { cliError } from '../errors.ts'
import { wholeNumber } from '../input/numbers.ts'
import { withHome } from '../input/paths.ts'
import { withUrlFlag } from '../input/url-flag.ts'
import { printJson, printMessage } from '../output/output.ts'
import { printTable } from '../output/table.ts'
import { serverAddresses } from '../server/server-addresses.ts'
import { startCommand } from '../server/start-command.ts'

interface ClusterFlags extends CredentialFlags {
  readonly url: string
  readonly timeoutMs: number
  readonly json?: true
  /** Only `status` has this flag. */
  readonly verbose?: true
}

const COLUMNS = ['MEMBER', 'ADDRESS', 'VOTE', 'STATE', 'CONNECTION'] as const
const QUORUM_COLUMNS = ['GROUP', 'REMAINING', 'NEEDED', 'PROBLEMS'] as const
const REPORT_TIMEOUT_MS = 5_000

const EXAMPLES = `
Examples:
  fenbu cluster status --url fenbu://127.0.0.1:7431               show each member's votes and lag
  fenbu cluster check-stop 10.0.0.2:7430 --url fenbu://10.0.0.1   exit with 0 if that member can be stopped
  fenbu cluster add 10.0.0.4:7430 --url fenbu://10.0.0.1          add a server with an empty data directory
  fenbu cluster move 10.0.0.7:7430 --url fenbu://10.0.0.1         a member now runs at 10.0.0.7
  fenbu cluster remove 5f0c8a9e2b7d4c11 --url fenbu://10.0.0.1    remove a member
  fenbu cluster transfer 9a1b… --url fenbu://10.0.0.1             move leadership before stopping the leader
  fenbu cluster restore backup/data --address 10.0.0.9:7430 --ledger backup/restores
                                                                  start a new cluster from a copied directory

--url can be any member. A server that has lost its data directory gets a new id: remove the old member,
then add the server again. A cluster with --consensus zab or paxos has fixed members: restore all of them instead.`

export function clusterCommand(): Command {
  return new Command('cluster')
    .description('Inspect a cluster, change its members, or restore a copied data directory.')
    .addHelpText('after', EXAMPLES)
    .addCommand(
      requestCommand(
        'status',
        'Show the members, with their vote and lag in each replica group.',
        REPORT_TIMEOUT_MS,
      )
        .option(
          '--verbose',
          'also show internal counters: epochs, log indexes, ignored messages and refused connections',
        )
        .action((flags: ClusterFlags) => ask(flags, { ask: 'report' })),
    )
    .addCommand(
      requestCommand(
        'check-stop',
        'Check that every replica group keeps a quorum of up-to-date voters if a member stops. Exits with 1 if not.',
        REPORT_TIMEOUT_MS,
      )
        .argument('<member>', 'member id or address, as shown by fenbu cluster status')
        .action(checkStop),
    )
    .addCommand(
      requestCommand('add', 'Add a server. It catches up as a learner before it becomes a voter.', 3_600_000)
        .argument('<address>', 'host:port of the new server, which must be running')
        .action((address: string, flags: ClusterFlags) => ask(flags, { ask: 'add', address })),
    )
    .addCommand(
      requestCommand(
        'move',
        'Record the new address of a member that was started there with its data.',
        30_000,
      )
        .argument('<address>', 'new host:port of the member, which must be running')
        .action((address: string, flags: ClusterFlags) => ask(flags, { ask: 'move', address })),
    )
    .addCommand(
      requestCommand('remove', 'Remove a member from the cluster.', 30_000)
        .argument('<member>', 'member id, as shown by fenbu cluster status')
        .action((node: string, flags: ClusterFlags) => ask(flags, { ask: 'remove', node })),
    )
    .addCommand(
      requestCommand('transfer', 'Transfer leadership to a member.', 30_000)
        .argument('<member>', 'member id, as shown by fenbu cluster status')
        .action((node: string, flags: ClusterFlags) => ask(flags, { ask: 'transfer', node })),
    )
    .addCommand(restoreCommand())
}

interface RestoreFlags {
  readonly address?: string
  readonly ledger: string
  readonly newLedger: boolean
}

function restoreCommand(): Command {
  return new Command('restore')
    .description('Restore a copy of a data directory as a new cluster or a standalone server.')
    .argument('<folder>', 'the copy of the data directory; it must not be in use')
    .option(
      '--address <host:port>',
      'address of the restored server; required for a member of a Raft cluster',
    )
    .requiredOption(
      '--ledger <folder>',
      'directory that records restores so that fencing tokens never repeat; always use the same one, and keep it with the backups',
      withHome,
    )
    .option('--new-ledger', 'create the ledger; use only if this cluster has never been restored', false)
    .action(async (folder: string, { address, ledger, newLedger }: RestoreFlags) => {
      const { restoreData } = await import('../../../server/shared.ts')
      const { clusterId, founders, consensus } = await restoreData(folder, address, ledger, { newLedger })
      if (consensus !== undefined) {
        const start = `fenbu server --data COPY --cluster ADDRESSES --consensus ${consensus}`
        printMessage(`${folder} is restored; copy it to every member, then start each with: ${start}`)
        return
      }
      if (founders === undefined || address === undefined) {
        printMessage(`${folder} is restored; start it with: ${startCommand({ data: folder })}`)
        return
      }
      const { isLoopback, parseAddress } = await import('../../../platform/host/index.ts')
      const { host, port } = parseAddress(address)
      const start = startCommand({ data: folder, host, port, cluster: address })
      printMessage(`${folder} is restored as cluster ${clusterId}; start it with: ${start}`)
      if (!isLoopback(host))
        printMessage(
          'add the flags that the original servers had for users and TLS, such as --users and --tls-cert',
        )
    })
}

function requestCommand(name: string, description: string, timeoutMs: number): Command {
  const verb = new Command(name)
    .description(description)
    .option('--timeout-ms <ms>', 'request timeout', wholeNumber(1, 86_400_000), timeoutMs)
    .option('--json', 'print JSON')
  withUrlFlag(verb, { about: 'any cluster member, or several as fenbu://a,b' })
  return withCredentialFlags(verb)
}

/** Sends a request to a member of `--url`. Returns its report, and those of the other members that respond. */
async function survey(flags: ClusterFlags, asked: AdminRequest): Promise<[NodeReport, MemberReports]> {
  const { surveyCluster } = await import('../../inspect/cluster/index.ts')
  const credentials = await readCredentials(flags)
  return await surveyCluster(serverAddresses(flags.url), asked, { credentials, timeoutMs: flags.timeoutMs })
}

async function ask(flags: ClusterFlags, asked: AdminRequest): Promise<void> {
  const { membersHealth } = await import('../../../server/cluster/peers/index.ts')
  const [report, reports] = await survey(flags, asked)
  const members = membersHealth(reports)
  if (flags.json) printJson({ ...report, members })
  else {
    show(report, members)
    if (flags.verbose) showCounters(report)
  }
}

async function checkStop(name: string, flags: ClusterFlags): Promise<void> {
  const { membersHealth, quorumsWithout } = await import('../../../server/cluster/peers/index.ts')
  const { nodeTimers } = await import('../../../platform/host/index.ts')
  const { LAG_MS_MAX } = await import('../../inspect/cluster/index.ts')
  const [, earlier] = await survey(flags, { ask: 'report' })
  const member = membersHealth(earlier).find(({ id, address }) => id === name || address === name)
  if (member === undefined)
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `${name} is not the id or address of a member of the cluster at ${flags.url}; fenbu cluster status lists them`,
    )
  await sleep(nodeTimers, LAG_MS_MAX)
  const [, reports] = await survey(flags, { ask: 'report' })
  const quorums = quorumsWithout(member.id, reports, earlier)
  const lost = quorums.filter(({ remaining, needed }) => remaining < needed).map(({ group }) => group)
  if (flags.json) printJson({ id: member.id, address: member.address, canStop: lost.length === 0, quorums })
  else printTable(QUORUM_COLUMNS, quorums.map(quorumRow))
  if (lost.length > 0)
    throw cliError(
      'CLI_QUORUM_AT_RISK',
      `stopping ${member.address} would leave no quorum in ${[...new Set(lost)].join(', ')}`,
    )
  printMessage(`${member.address} can be stopped: every group keeps a quorum`)
}

function quorumRow({ group, remaining, needed, problems }: RemainingQuorum): string[] {
  return [group, `${remaining}`, `${needed}`, problems.join('; ') || 'none']
}

function show(report: NodeReport, members: readonly MemberHealth[]): void {
  if (report.groups.length === 0) {
    printMessage(`${report.address} (node ${report.nodeId}) is not a member of a cluster yet`)
    return
  }
  printMessage(`cluster ${report.clusterId}, consensus ${report.consensus}`)
  // A server lists its groups in the order in which they started.
  const groups = Object.keys(members[0]?.groups ?? {}).sort()
  const rows = members.map((member) => [
    member.id,
    member.address,
    member.vote,
    stateOf(member, report),
    connectionOf(member, report),
    ...groups.map((name) => groupStateOf(member.groups[name]!)),
  ])
  printTable([...COLUMNS, ...groups.map((name) => name.toUpperCase())], rows)
}

/** Shows the counters of the queried server. */
function showCounters({ groups, refused }: NodeReport): void {
  for (const { name, epoch, commitIndex, appliedIndex, ignored } of groups) {
    printMessage(`${name}: epoch ${epoch}, commit index ${commitIndex}, applied index ${appliedIndex}`)
    showCounts(`${name} has ignored`, ignored)
  }
  showCounts('connections refused', refused)
}

function showCounts(what: string, byReason: Readonly<Record<string, number>> = {}): void {
  const counts = Object.entries(byReason).map(([reason, count]) => `${reason} (${count})`)
  if (counts.length > 0) printMessage(`${what}: ${counts.join(', ')}`)
}

function groupStateOf({ role, lag }: MemberHealth['groups'][string]): string {
  return role === 'absent' ? role : `${role}, lag ${lag ?? 'unknown'}`
}

/** Each replication group has its own leader. */
function stateOf({ id, diskHungMs }: MemberHealth, { groups, nodeId, peers }: NodeReport): string {
  if (diskHungMs !== undefined) return `disk hung for ${Math.floor(diskHungMs / 1000)} s`
  const led = groups.filter(({ leader }) => leader === id).map(({ name }) => name)
  if (led.length > 0) return `leader of ${led.join(', ')}`
  if (id !== nodeId && !peers.some((peer) => peer.id === id && peer.connected)) return 'unreachable'
  return groups.every(({ leader }) => leader !== undefined) ? 'follower' : 'no leader'
}

/** The state of the connection from the queried server to a member. */
function connectionOf({ id }: NodeName, { nodeId, peers }: NodeReport): string {
  if (id === nodeId) return 'this server'
  const peer = peers.find((other) => other.id === id)
  return peer?.connected ? 'connected' : (peer?.problem ?? 'none')
}
