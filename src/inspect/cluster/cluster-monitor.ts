import { isFenbuError, sleep } from '../../base/index.ts'
import {
  currentGroups,
  type GroupReport,
  type MemberReports,
  membersHealth,
  quorumsWithout,
} from '../../cluster/peers/index.ts'
import { nodeTimers } from '../../host/index.ts'
import { askStatus, type ServerStatus } from '../../server/status/index.ts'
import type { Cluster, Group, Member } from '../types.ts'
import { firstOf, type SurveyOptions, surveyCluster } from './survey.ts'

/** The age of the earlier reports against which a voter's lag is judged, in ms. Under load no follower has the newest entry. */
const LAG_MS_MIN = 200
const LAG_MS_MAX = 5_000

/** Describes a fenbu server or cluster. It remembers the members, so it still answers when the given one is down. */
export class ClusterMonitor {
  #members: readonly string[] = []
  #earlier: { readonly atMs: number; readonly reports: MemberReports } | undefined

  async read(given: readonly string[], options: SurveyOptions): Promise<Cluster> {
    const statusOf = (address: string): Promise<ServerStatus> => askStatus(address, options)
    const addresses = [...new Set([...given, ...this.#members])]
    if (this.#members.length === 0) {
      // A server of an earlier release has no status. If it is a member, it still has a report.
      const [first] = await Promise.allSettled([
        firstOf(given.map(async (address) => ({ ...(await statusOf(address)), address }))),
      ])
      if (first.status === 'fulfilled' && !first.value.isMember) return standalone(first.value)
      if (first.status === 'rejected')
        await this.#survey(addresses, options).catch(() => Promise.reject(first.reason))
    }
    if (this.#earlier === undefined || performance.now() - this.#earlier.atMs > LAG_MS_MAX) {
      await this.#survey(addresses, options)
      await sleep(nodeTimers, LAG_MS_MIN)
    }
    const earlier = this.#earlier!.reports
    const reports = await this.#survey(addresses, options)
    const groups = currentGroups(reports)
    const members = await Promise.all(
      membersHealth(reports).map(async ({ id, address, groups: roles, diskHungMs }): Promise<Member> => {
        const status = reports.has(id) ? await statusOf(address).catch(unlessFenbuError) : undefined
        const atRisk = quorumsWithout(id, reports, earlier).filter(
          ({ remaining, needed }) => remaining < needed,
        )
        const states = groups.map((group) => [
          group.name,
          { ...roles[group.name]!, isLeader: group.leader === id },
        ])
        const alarms = [...(status?.alarms ?? []), ...(diskHungMs === undefined ? [] : ['hung_disk'])]
        const isConnected = [...reports.values()].some(({ peers }) =>
          peers.some((peer) => peer.id === id && peer.connected),
        )
        return {
          ...{ id, address, isReachable: reports.has(id), isConnected, groups: Object.fromEntries(states) },
          ...{ ...(status && resourcesOf(status)), alarms, canStop: atRisk.length === 0, atRisk },
        }
      }),
    )
    this.#members = members.map(({ address }) => address)
    const lastBackupMs = Math.max(0, ...members.map((member) => member.lastBackupMs ?? 0))
    return {
      kind: 'cluster',
      consensus: [...reports.values()][0]!.consensus ?? 'raft',
      members,
      groups: groups.map((group) => groupOf(group, reports)),
      ...(lastBackupMs > 0 && { lastBackupMs }),
    }
  }

  async #survey(addresses: readonly string[], options: SurveyOptions): Promise<MemberReports> {
    const [, reports] = await surveyCluster(addresses, { ask: 'report' }, options)
    this.#earlier = { atMs: performance.now(), reports }
    return reports
  }
}

function standalone(status: ServerStatus & { readonly address: string }): Cluster {
  const { nodeId: id, address, alarms, lastBackupMs } = status
  const member = {
    id,
    address,
    isReachable: true,
    isConnected: false,
    groups: {},
    alarms,
    canStop: false,
    atRisk: [],
  }
  return {
    kind: 'standalone',
    members: [{ ...member, ...resourcesOf(status) }],
    groups: [],
    ...(lastBackupMs > 0 && { lastBackupMs }),
  }
}

function resourcesOf({ disk, lastBackupMs }: ServerStatus): Pick<Member, 'disk' | 'lastBackupMs'> {
  return { ...(disk && { disk }), ...(lastBackupMs > 0 && { lastBackupMs }) }
}

function groupOf(
  { name, leader: id, epoch, commitIndex, voters, outgoing }: GroupReport,
  reports: MemberReports,
): Group {
  const leader = [...voters, ...outgoing].find((voter) => voter.id === id)?.address
  const reachable = voters.filter((voter) => reports.has(voter.id)).length
  return {
    name,
    epoch,
    commitIndex,
    reachable,
    needed: Math.floor(voters.length / 2) + 1,
    ...(leader !== undefined && { leader }),
  }
}

function unlessFenbuError(error: unknown): undefined {
  if (!isFenbuError(error)) throw error
  return undefined
}
