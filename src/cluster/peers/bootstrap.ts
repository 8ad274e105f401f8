import { createHash } from 'node:crypto'
import { isFenbuError, shownError } from '../../base/index.ts'
import { clusterError } from '../errors.ts'
import type { GroupReport, NodeName, NodeReport } from './admin.ts'

/** To which cluster a server belongs, kept with its data. */
export interface Membership {
  readonly clusterId: string
  /** The members that its groups begin with; empty for a server that was taken in later. */
  readonly founders: readonly NodeName[]
}

/** A server with an empty folder. */
export interface NewServer {
  readonly nodeId: string
  readonly address: string
  /** All addresses of the cluster to be, its own among them; sorted. */
  readonly seats: readonly string[]
}

/** What the other seats said, or why they did not. */
export type SeedReports = ReadonlyMap<string, NodeReport | Error>

/** `waiting`: what must happen first, for people. */
export type BootstrapDecision = { readonly membership: Membership } | { readonly waiting: readonly string[] }

/**
 * Decides for a server without data whether it founds a cluster, or which it belongs to. A cluster is founded only when
 * every seed has answered and none has data: so a server that lost its folder never founds a second one beside the
 * first. All founders come to the same members and the same id by themselves. Throws `CLUSTER_MISCONFIGURED`.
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
        ? `cluster ${clusterId} has a member ${former.id} at ${address}, and this folder is empty: it never votes under an identity that it lost. ` +
          `Give the server its folder back; or replace the member: fenbu cluster remove ${former.id} --server ${seed}, then ${advice}`
        : `cluster ${clusterId} runs without this server; take it in: ${advice}`,
    ],
  }
}

/** Nobody founds anything with servers that were told something else. */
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
        `${report.seed} was told to found a cluster of ${report.seats.join(', ') || 'nobody'}, ${address} one of ${seats.join(', ')}; ` +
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
