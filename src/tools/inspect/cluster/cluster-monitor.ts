import { isFenbuError, sleep } from '../../../platform/base/index.ts'
import { nodeTimers, nodeUnrefTimers, ServerSelector } from '../../../platform/host/index.ts'
import {
  currentGroups,
  type GroupReport,
  type MemberReports,
  membersHealth,
  quorumsWithout,
} from '../../../server/cluster/peers/index.ts'
import { askStatus, type ServerStatus } from '../../../server/status/index.ts'
import type { Cluster, Group, Member } from '../types.ts'
import { LAG_MS_MAX, type SurveyOptions, surveyCluster } from './survey.ts'

/** The first wait for a voter that lags, in ms. Under load no follower has the newest entry, but it soon will. */
const LAG_MS_MIN = 200

/** Describes a fenbu server or cluster. It remembers the members, so it still answers when the given one is down. */
export class ClusterMonitor {
  #members: readonly string[] = []

  async read(given: readonly string[], options: SurveyOptions): Promise<Cluster> {
    const statusOf = (address: string): Promise<ServerStatus> => askStatus(address, options)
    const addresses = [...new Set([...given, ...this.#members])]
    const survey = async (): Promise<MemberReports> =>
      (await surveyCluster(addresses, { ask: 'report' }, options))[1]
    if (this.#members.length === 0) {
      // Only members have reports, so the status must first show whether the server is one.
      const { address, status } = await new ServerSelector(given, nodeUnrefTimers).select({
        attempt: async (address, attempt) => ({
          address,
          status: await askStatus(address, { ...options, attempt }),
        }),
        close: () => undefined,
      })
      if (!status.isMember) return standalone(address, status)
    }

    const earlier = await survey()
    let reports = earlier
    for (const waitMs of [LAG_MS_MIN, LAG_MS_MAX - LAG_MS_MIN]) {
      if (!isAnyBehind(reports, earlier)) break
      await sleep(nodeTimers, waitMs)
      reports = await survey()
    }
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
      consensus: [...reports.values()][0]!.consensus,
      members,
      groups: groups.map((group) => groupOf(group, reports)),
      ...(lastBackupMs > 0 && { lastBackupMs }),
    }
  }
}

/** Whether a member has yet to apply what was committed at the time of the earlier reports. */
function isAnyBehind(reports: MemberReports, earlier: MemberReports): boolean {
  const goals = new Map(currentGroups(earlier).map(({ name, commitIndex }) => [name, commitIndex]))
  return [...reports.values()].some(({ groups }) =>
    groups.some(({ name, appliedIndex }) => appliedIndex < (goals.get(name) ?? 0)),
  )
}

function standalone(address: string, status: ServerStatus): Cluster {
  const member: Member = {
    id: status.nodeId,
    address,
    isReachable: true,
    isConnected: false,
    groups: {},
    alarms: status.alarms,
    canStop: false,
    atRisk: [],
    ...resourcesOf(status),
  }
  const { lastBackupMs } = member
  return { kind: 'standalone', members: [member], groups: [], ...(lastBackupMs && { lastBackupMs }) }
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
