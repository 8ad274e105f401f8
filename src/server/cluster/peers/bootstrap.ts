import { createHash } from 'node:crypto'
import { isFenbuError, shownError } from '../../../platform/base/index.ts'
import { commandHint } from '../../../platform/base/internal.ts'
import { clusterError } from '../errors.ts'
import { membersOf, type NodeName, type NodeReport } from './admin.ts'

/** The cluster that a server belongs to, stored in its identity file. */
export interface Membership {
  readonly clusterId: string
  /** The initial members of each group. Empty for a server that was added later. */
  readonly founders: readonly NodeName[]
}

/** A server with an empty data directory. */
export interface NewServer {
  readonly nodeId: string
  readonly address: string
  /** The seed addresses, sorted, including the server's own. */
  readonly seats: readonly string[]
  /** Default: Raft. */
  readonly consensus?: ClusterConsensus
}

/** The consensus protocol of a server. All members must have the same. */
export interface ClusterConsensus {
  /** As given to `--consensus`. */
  readonly name: string
  readonly hasFixedMembers: boolean
  /** Id of the restore that the server's data begins with, if all members were restored together. */
  readonly restoreId?: string | undefined
}

export const RAFT: ClusterConsensus = { name: 'raft', hasFixedMembers: false }

/** Throws `CLUSTER_CONSENSUS_DIFFERS` unless the server at `peer` runs the protocol of the one at `address`. */
export function checkConsensus(
  address: string,
  { name }: ClusterConsensus,
  peer: string,
  report: NodeReport,
): void {
  if (report.consensus !== name)
    throw clusterError(
      'CLUSTER_CONSENSUS_DIFFERS',
      `${peer} runs --consensus ${report.consensus}, but ${address} runs --consensus ${name}; start all members with the same protocol`,
    )
}

/** The error for a membership change that the protocol does not support. */
export function membersFixed(what: string, { name }: ClusterConsensus): Error {
  return clusterError(
    'CLUSTER_MEMBERS_FIXED',
    `${what}: a cluster with --consensus ${name} has fixed members. To replace one or change the list, ` +
      'restore all members from a backup with fenbu restore, or from a copied directory with fenbu cluster restore',
  )
}

/** Each other seed's report, or the error from requesting it. */
export type SeedReports = ReadonlyMap<string, NodeReport | Error>

/** `waiting` lists, for the operator, what must happen before the server can join. */
export type BootstrapDecision = { readonly membership: Membership } | { readonly waiting: readonly string[] }

/**
 * Decides whether a server without data bootstraps a new cluster or joins a running one. It bootstraps only when every
 * seed has responded and none has data, so a server that lost its directory never creates a second cluster. All initial
 * members derive the same member list and cluster id independently. Throws `CLUSTER_MISCONFIGURED`,
 * `CLUSTER_CONSENSUS_DIFFERS` or `CLUSTER_MEMBERS_FIXED`.
 */
export function decideBootstrap(server: NewServer, answers: SeedReports): BootstrapDecision {
  const reports = [...answers].flatMap(([seed, answer]) =>
    answer instanceof Error ? [] : [{ seed, ...answer }],
  )
  for (const report of reports) checkConsensus(server.address, server.consensus ?? RAFT, report.seed, report)
  const running = reports.filter(({ clusterId }) => clusterId !== '')
  const foreign = running.find(({ clusterId }) => clusterId !== running[0]!.clusterId)
  if (foreign)
    throw misconfigured(
      `${running[0]!.seed} belongs to cluster ${running[0]!.clusterId}, ${foreign.seed} to ${foreign.clusterId}: ` +
        'the data directories of two clusters were mixed, or an address is wrong',
    )
  if (running.length > 0) return joinRunning(running, server)
  checkAgreement(server, reports)
  const missing = [...answers.values()].flatMap((answer) =>
    answer instanceof Error ? [reasonOf(answer)] : [],
  )
  return missing.length > 0 ? { waiting: missing } : { membership: bootstrap(server, reports) }
}

type SeedReport = NodeReport & { readonly seed: string }

function joinRunning(
  running: readonly SeedReport[],
  { nodeId, address, consensus = RAFT }: NewServer,
): BootstrapDecision {
  for (const { clusterId, founders, groups } of running) {
    if (founders.some(({ id }) => id === nodeId)) return { membership: { clusterId, founders } }
    if (groups.flatMap(membersOf).some(({ id }) => id === nodeId))
      return { membership: { clusterId, founders: [] } }
  }
  const { seed, clusterId, groups } = running[0]!
  if (consensus.hasFixedMembers)
    throw membersFixed(
      `${seed} runs cluster ${clusterId}, and the data directory of ${address} is not that of a member`,
      consensus,
    )
  const former = groups.flatMap(membersOf).find((member) => member.address === address)
  const advice = commandHint('fenbu cluster add', [address], { server: seed })
  return {
    waiting: [
      former
        ? `cluster ${clusterId} has a member ${former.id} at ${address}, but this data directory is empty, so this server cannot act as that member. ` +
          `Restore the original directory, or replace the member: ${commandHint('fenbu cluster remove', [former.id], { server: seed })} and then ${advice}`
        : `cluster ${clusterId} is running without this server; add it: ${advice}`,
    ],
  }
}

/** Throws unless all seeds have distinct ids, the same seed list and the same initial data. */
function checkAgreement(
  { nodeId, address, seats, consensus }: NewServer,
  reports: readonly SeedReport[],
): void {
  const ids = new Map([[nodeId, address]])
  for (const report of reports) {
    const duplicate = ids.get(report.nodeId)
    if (duplicate !== undefined)
      throw misconfigured(
        `${duplicate} and ${report.seed} are the same server, or one data directory is a copy of the other`,
      )
    ids.set(report.nodeId, report.seed)
    if (report.seats.join() !== seats.join())
      throw misconfigured(
        `${report.seed} has the member list [${report.seats.join(', ')}], but ${address} has [${seats.join(', ')}]; ` +
          'give all servers the same list',
      )
    if (report.restoreId !== consensus?.restoreId)
      throw misconfigured(
        `${report.seed} starts from ${originOf(report.restoreId)}, but ${address} from ${originOf(consensus?.restoreId)}; ` +
          'restore a backup once, and give every member a copy of the result',
      )
  }
}

function bootstrap({ nodeId, address }: NewServer, reports: readonly SeedReport[]): Membership {
  const founders = [
    { id: nodeId, address },
    ...reports.map((report) => ({ id: report.nodeId, address: report.seed })),
  ]
  founders.sort((a, b) => (a.id < b.id ? -1 : 1))
  const name = createHash('sha256').update(founders.map(({ id }) => id).join())
  return { clusterId: name.digest('hex').slice(0, 32), founders }
}

function originOf(restoreId: string | undefined): string {
  return restoreId === undefined ? 'an empty data directory' : `restore ${restoreId}`
}

function reasonOf(error: Error): string {
  return isFenbuError(error) ? error.message : shownError(error)
}

function misconfigured(what: string): Error {
  return clusterError('CLUSTER_MISCONFIGURED', what)
}
