import { Command } from 'commander'
import type { GroupReport, NodeName, NodeReport } from '../../cluster/peers/index.ts'
import { wholeNumber } from '../numbers.ts'
import { printJson, printMessage, printTable } from '../output.ts'
import { readSecret } from '../secret.ts'
import { readTls, type TlsFlags, withTlsFlags } from '../tls.ts'

interface ClusterFlags extends TlsFlags {
  readonly server: string
  readonly clusterSecretFile?: string
  readonly timeoutMs: number
  readonly json?: true
}

type Question = { readonly ask: 'report' } | { readonly ask: 'add'; readonly address: string } | NodeQuestion
interface NodeQuestion {
  readonly ask: 'remove' | 'transfer'
  readonly node: string
}

const COLUMNS = ['MEMBER', 'ADDRESS', 'VOTE', 'STATE', 'CONNECTION'] as const

const EXAMPLES = `
Examples:
  fenbu cluster status --server 127.0.0.1:7431                  who takes part, who leads, who is missing
  fenbu cluster add 10.0.0.4:7430 --server 10.0.0.1:7430        takes in a server that waits with an empty folder
  fenbu cluster remove 5f0c8a9e2b7d4c11 --server 10.0.0.1:7430  a member that is gone for good
  fenbu cluster transfer 9a1b… --server 10.0.0.1:7430           hands the lead to it, before the leader is stopped
  fenbu cluster restore backup/data --address 10.0.0.9:7430 --ledger backup/restores
                                                                begins a new cluster with the copy of a member's folder

Any member can be asked. A server that lost its data folder is a new one: remove the old member, then add it.`

export function clusterCommand(): Command {
  return new Command('cluster')
    .description('Look at a cluster of servers, and change who takes part.')
    .addHelpText('after', EXAMPLES)
    .addCommand(
      question('status', 'Show the members, as one server sees them.', 5_000).action((flags: ClusterFlags) =>
        ask(flags, { ask: 'report' }),
      ),
    )
    .addCommand(
      question('add', 'Take in the server at an address; it copies the data before it votes.', 120_000)
        .argument('<address>', 'host:port of the server that waits')
        .action((address: string, flags: ClusterFlags) => ask(flags, { ask: 'add', address })),
    )
    .addCommand(
      question('remove', 'Let a member go, for ever.', 30_000)
        .argument('<member>', 'its id, as status shows it')
        .action((node: string, flags: ClusterFlags) => ask(flags, { ask: 'remove', node })),
    )
    .addCommand(
      question('transfer', 'Hand the lead to a member.', 30_000)
        .argument('<member>', 'its id, as status shows it')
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
    .description('Restore the copy of a data folder, as a new cluster or as a standalone server.')
    .argument('<folder>', 'the copy; no server may be using it')
    .option('--address <host:port>', 'address of the restored server; required for a cluster member')
    .requiredOption(
      '--ledger <folder>',
      'where restores are noted, so that no fencing token comes twice: always the same, kept with the backups',
    )
    .option('--new-ledger', 'begin the ledger: only if this cluster has never been restored', false)
    .action(async (folder: string, { address, ledger, newLedger }: RestoreFlags) => {
      const { restoreData } = await import('../../server/index.ts')
      const { clusterId, founders } = await restoreData(folder, address, ledger, { newLedger })
      if (founders === undefined || address === undefined) {
        printMessage(`${folder} is restored; start it with: fenbu server --data ${folder}`)
        return
      }
      const { isLoopback, parseAddress } = await import('../../host/index.ts')
      const { host, port } = parseAddress(address)
      const start = `fenbu server --data ${folder} --host ${host} --port ${port} --cluster ${address}`
      printMessage(`${folder} is cluster ${clusterId} now; start it with: ${start}`)
      if (!isLoopback(host))
        printMessage('and with the flags for the secret and TLS that the lost servers had')
    })
}

function question(name: string, description: string, timeoutMs: number): Command {
  const verb = new Command(name)
    .description(description)
    .requiredOption('--server <host:port>', 'a member of the cluster')
    .option('--cluster-secret-file <file>', 'what all members know')
    .option('--timeout-ms <ms>', 'time for the answer', wholeNumber(1, 3_600_000), timeoutMs)
    .option('--json', 'one JSON document')
  return withTlsFlags(verb, 'authority that signed the certificates of the members; makes the connection TLS')
}

async function ask(flags: ClusterFlags, asked: Question): Promise<void> {
  const { askServer } = await import('../../cluster/peers/index.ts')
  const { clusterSecretFile: file, server, timeoutMs, json } = flags
  const tls = readTls(flags)
  const credentials = {
    ...(file !== undefined && { secret: readSecret('--cluster-secret-file', file) }),
    ...(tls && { tls }),
  }
  const report = await askServer(server, asked, { credentials, timeoutMs })
  if (json) printJson(report)
  else show(report)
}

function show(report: NodeReport): void {
  const [group] = report.groups
  if (group === undefined) {
    printMessage(`${report.address} (node ${report.nodeId}) belongs to no cluster yet`)
    return
  }
  const { voters, outgoing, learners, epoch, commitIndex } = group
  printMessage(`cluster ${report.clusterId}, epoch ${epoch}, agreed up to entry ${commitIndex}`)
  const members = new Map([...voters, ...outgoing, ...learners].map((member) => [member.id, member]))
  const rows = [...members.values()].map((member) => [
    member.id,
    member.address,
    voteOf(member, group),
    stateOf(member, report),
    connectionOf(member, report, group),
  ])
  printTable(COLUMNS, rows)
  for (const { name, ignored } of report.groups) showCounts(`${name} has ignored`, ignored)
  showCounts('connections refused', report.refused)
}

function showCounts(what: string, byReason: Readonly<Record<string, number>> = {}): void {
  const counts = Object.entries(byReason).map(([reason, count]) => `${reason} (${count})`)
  if (counts.length > 0) printMessage(`${what}: ${counts.join(', ')}`)
}

/** In the middle of a change those who leave still vote. */
function voteOf({ id }: NodeName, { voters, outgoing }: GroupReport): string {
  if (voters.some((voter) => voter.id === id)) return 'yes'
  return outgoing.some((voter) => voter.id === id) ? 'leaving' : 'no'
}

/** Each group has a leader of its own. */
function stateOf({ id }: NodeName, { groups, nodeId, peers }: NodeReport): string {
  const led = groups.filter(({ leader }) => leader === id).map(({ name }) => name)
  if (led.length > 0) return `leads ${led.join(', ')}`
  if (id !== nodeId && !peers.some((peer) => peer.id === id && peer.connected)) return 'unreachable'
  return groups.every(({ leader }) => leader !== undefined) ? 'follows' : 'no leader'
}

/** As the server sees it that was asked. */
function connectionOf(
  { id }: NodeName,
  { nodeId, peers }: NodeReport,
  { appliedIndex }: GroupReport,
): string {
  if (id === nodeId) return `this one, at entry ${appliedIndex}`
  const peer = peers.find((other) => other.id === id)
  return peer?.connected ? 'connected' : (peer?.problem ?? 'none')
}
