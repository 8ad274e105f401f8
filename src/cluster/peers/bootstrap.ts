import { createHash } from 'node:crypto'
import { isFenbuError, shownError } from '../../base/index.ts'
import { clusterError } from '../errors.ts'
import type { GroupReport, NodeName, NodeReport } from './admin.ts'

/** The cluster that a server belongs to, stored in its identity file. */
export interface Membership {
  readonly clusterId: string
  /** The initial members of each group. Empty for a server that was added later. */
  readonly founders: readonly NodeName[]
}

/** A server with an empty data folder. */
export interface NewServer {
  readonly nodeId: string
  readonly address: string
  /** The seed addresses, sorted, including the server's own. */
  readonly seats: readonly string[]
}

/** Each other seed's report, or the error from requesting it. */
export type SeedReports = ReadonlyMap<string, NodeReport | Error>

/** `waiting` lists, for the operator, what must happen before the server can join. */
export type BootstrapDecision = { readonly membership: Membership } | { readonly waiting: readonly string[] }

/**
 * Decides whether a server without data bootstraps a new cluster or joins a running one. It bootstraps only when every
 * seed has responded and none has data, so a server that lost its folder never creates a second cluster. All initial
 * members derive the same member list and cluster id independently. Throws `CLUSTER_MISCONFIGURED`.
 */
export function decideBootstrap(server: NewServer, answers: SeedReports): BootstrapDecision {
  const reports = [...answers].flatMap(([seed, answer]) =>
    answer instanceof Error ? [] : [{ seed, ...answer }],
  )
  const running = reports.filter(({ clusterId }) => clusterId !== '')
  const foreign = running.find(({ clusterId }) => clusterId !== running[0]!.clusterId)
  if (foreign)
    throw misconfigured(
      `${running[0]!.seed} belongs to cluster ${running[0]!.clusterId}, ${foreign.seed} to ${foreign.clusterId}: ` +
        'the data folders of two clusters were mixed, or an address is wrong',
    )
  if (running.length > 0) return joinRunning(running, server)
  checkAgreement(server, reports)
  const missing = [...answers.values()].flatMap((answer) =>
    answer instanceof Error ? [reasonOf(answer)] : [],
  )
  return missing.length > 0 ? { waiting: missing } : { membership: bootstrap(server, reports) }
}

type SeedReport = NodeReport & { readonly seed: string }

function joinRunning(running: readonly SeedReport[], { nodeId, address }: NewServer): BootstrapDecision {
  for (const { clusterId, founders, groups } of running) {
    if (founders.some(({ id }) => id === nodeId)) return { membership: { clusterId, founders } }
    if (groups.flatMap(allMembers).some(({ id }) => id === nodeId))
      return { membership: { clusterId, founders: [] } }
  }
  const { seed, clusterId, groups } = running[0]!
  const former = groups.flatMap(allMembers).find((member) => member.address === address)
  const advice = `fenbu cluster add ${address} --server ${seed}`
  return {
    waiting: [
      former
        ? `cluster ${clusterId} has a member ${former.id} at ${address}, but this data folder is empty, so this server cannot act as that member. ` +
          `Restore the original folder, or replace the member: fenbu cluster remove ${former.id} --server ${seed}, then ${advice}`
        : `cluster ${clusterId} is running without this server; add it: ${advice}`,
    ],
  }
}

/** Throws unless all seeds have distinct ids and the same seed list. */
function checkAgreement({ nodeId, address, seats }: NewServer, reports: readonly SeedReport[]): void {
  const ids = new Map([[nodeId, address]])
  for (const report of reports) {
    const duplicate = ids.get(report.nodeId)
    if (duplicate !== undefined)
      throw misconfigured(
        `${duplicate} and ${report.seed} are the same server, or one data folder is a copy of the other`,
      )
    ids.set(report.nodeId, report.seed)
    if (report.seats.join() !== seats.join())
      throw misconfigured(
        `${report.seed} has the member list [${report.seats.join(', ')}], but ${address} has [${seats.join(', ')}]; ` +
          'give all servers the same list',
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

function allMembers({ voters, outgoing, learners }: GroupReport): readonly NodeName[] {
  return [...voters, ...outgoing, ...learners]
}

function reasonOf(error: Error): string {
  return isFenbuError(error) ? error.message : shownError(error)
}

function misconfigured(what: string): Error {
  return clusterError('CLUSTER_MISCONFIGURED', what)
}
