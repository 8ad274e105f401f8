// The health of a whole cluster, computed from the reports of its members.
import { isFenbuError } from '../../../platform/base/index.ts'
import { type GroupReport, membersOf, type NodeName, type NodeReport } from './admin.ts'

/** The reports of the members that responded, by id. The first is that of the server that was asked for the members. */
export type MemberReports = ReadonlyMap<string, NodeReport>

/** `leaving` is a voter of the old configuration only, during joint consensus. */
type GroupRole = 'voter' | 'leaving' | 'learner' | 'absent'

export interface MemberHealth extends NodeName {
  /** `yes` for a voter of every group, `partial` for one of some. `leaving` is a removed member that a group still has. */
  readonly vote: 'yes' | 'partial' | 'leaving' | 'no'
  /** Age of the member's pending sync. Present only while its disk hangs. */
  readonly diskHungMs?: number
  /** `lag` counts the committed entries that the member has not applied. It is null if the member did not report the group. */
  readonly groups: Readonly<Record<string, { readonly role: GroupRole; readonly lag: number | null }>>
}

/** The voters of one group that would be left if a member stopped. During joint consensus a group has two of these. */
export interface RemainingQuorum {
  readonly group: string
  /** Size of a majority. */
  readonly needed: number
  /** Number of other voters that are up to date and connected. */
  readonly remaining: number
  /** Why the rest of the other voters do not count. */
  readonly problems: readonly string[]
}

/** Asks every member that `report` or a later answer names for its own report. */
export async function collectReports(
  report: NodeReport,
  ask: (address: string) => Promise<NodeReport>,
): Promise<MemberReports> {
  const reports = new Map([[report.nodeId, report]])
  const asked = new Set<string>()
  const askMember = async ({ id, address }: NodeName): Promise<void> => {
    if (reports.has(id) || asked.has(`${id} ${address}`)) return
    asked.add(`${id} ${address}`)
    const answer = await ask(address).catch((error: unknown) => {
      if (!isFenbuError(error)) throw error
      return undefined
    })
    if (answer?.nodeId !== id) return
    reports.set(id, answer)
    await askMembersOf(answer)
  }
  const askMembersOf = ({ groups }: NodeReport): Promise<unknown> =>
    Promise.all(groups.flatMap(membersOf).map(askMember))
  await askMembersOf(report)
  return reports
}

/** The most current view of each group: its leader's, or else the one with the highest commit index. */
export function currentGroups(reports: MemberReports): readonly GroupReport[] {
  const leadsIn = ({ role, epoch }: GroupReport): number => (role === 'leader' ? epoch : -1)
  const views = new Map<string, GroupReport>()
  for (const group of [...reports.values()].flatMap(({ groups }) => groups)) {
    const best = views.get(group.name)
    if (!best || (leadsIn(group) - leadsIn(best) || group.commitIndex - best.commitIndex) > 0)
      views.set(group.name, group)
  }
  return [...views.values()]
}

/** Each member of any group, with its role and lag in every group. */
export function membersHealth(reports: MemberReports): readonly MemberHealth[] {
  const groups = currentGroups(reports)
  const members = groups
    .flatMap(membersOf)
    .filter(({ id }, at, all) => all.findIndex((one) => one.id === id) === at)
  return members.map(({ id, address }) => {
    const states = groups.map((group) => {
      const own = viewOf(reports, id, group)
      const lag = own ? Math.max(0, group.commitIndex - own.appliedIndex) : null
      return [group.name, { role: roleOf(id, group), lag }] as const
    })
    const diskHungMs = reports.get(id)?.diskHungMs
    return {
      id,
      address,
      ...(diskHungMs !== undefined && { diskHungMs }),
      vote: voteOf(states.map(([, { role }]) => role)),
      groups: Object.fromEntries(states),
    }
  })
}

/**
 * The quorum of each group without the member `stopped`. A voter counts if it has applied the group's commit index in
 * `earlier`, which must be older than `reports`: under load no follower has the newest entry.
 */
export function quorumsWithout(
  stopped: string,
  reports: MemberReports,
  earlier: MemberReports,
): readonly RemainingQuorum[] {
  const goals = new Map(currentGroups(earlier).map(({ name, commitIndex }) => [name, commitIndex]))
  return currentGroups(reports).flatMap((group) =>
    [group.voters, ...(group.outgoing.length > 0 ? [group.outgoing] : [])].map((voters) => {
      const goal = goals.get(group.name) ?? group.commitIndex
      const others = voters.filter(({ id }) => id !== stopped)
      const fit = others.filter(({ id }) => problemOf(reports, id, group, goal) === undefined)
      const connected = mostConnected(fit, reports)
      const problems = others
        .filter((voter) => !connected.includes(voter))
        .map(
          ({ id, address }) =>
            `${address} ${problemOf(reports, id, group, goal) ?? 'is not connected to the others'}`,
        )
      return {
        group: group.name,
        needed: Math.floor(voters.length / 2) + 1,
        remaining: connected.length,
        problems,
      }
    }),
  )
}

function problemOf(reports: MemberReports, id: string, group: GroupReport, goal: number): string | undefined {
  const own = viewOf(reports, id, group)
  if (!own) return reports.has(id) ? 'has not opened the group' : 'does not respond'
  if (reports.get(id)?.diskHungMs !== undefined) return 'has a hung disk'
  if (own.leader === undefined) return 'knows no leader'
  return own.appliedIndex < goal ? `lags by ${goal - own.appliedIndex} entries` : undefined
}

/** The largest set of these voters that one of them could lead: itself, and those it is connected with in both directions. */
function mostConnected(voters: readonly NodeName[], reports: MemberReports): readonly NodeName[] {
  const reaches = (from: NodeName, to: NodeName): boolean =>
    from === to || reports.get(from.id)!.peers.some(({ id, connected }) => id === to.id && connected)
  const sets = voters.map((leader) => voters.filter((one) => reaches(leader, one) && reaches(one, leader)))
  return sets.sort((one, other) => other.length - one.length)[0] ?? []
}

/** `roles` begins with that in the first group, which defines the members. */
function voteOf(roles: readonly GroupRole[]): MemberHealth['vote'] {
  if (roles[0] === 'leaving' || roles[0] === 'absent') return 'leaving'
  if (roles.every((role) => role === 'voter')) return 'yes'
  return roles.includes('voter') ? 'partial' : 'no'
}

function roleOf(id: string, { voters, outgoing, learners }: GroupReport): GroupRole {
  const isIt = (member: NodeName): boolean => member.id === id
  if (voters.some(isIt)) return 'voter'
  if (outgoing.some(isIt)) return 'leaving'
  return learners.some(isIt) ? 'learner' : 'absent'
}

function viewOf(reports: MemberReports, id: string, { name }: GroupReport): GroupReport | undefined {
  return reports.get(id)?.groups.find((group) => group.name === name)
}
