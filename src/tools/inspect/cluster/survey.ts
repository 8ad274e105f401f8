import { isFenbuError } from '../../../platform/base/index.ts'
import {
  type AttemptOptions,
  nodeUnrefTimers,
  SELECTIONS_MAX,
  ServerSelector,
} from '../../../platform/host/index.ts'
import {
  type AdminRequest,
  type AdminSession,
  askInSession,
  askServer,
  collectReports,
  type MemberReports,
  membersOf,
  type NodeReport,
  openPeerSession,
  type PeerCredentials,
} from '../../../server/cluster/peers/index.ts'

export interface SurveyOptions {
  readonly credentials: PeerCredentials
  readonly timeoutMs: number
}

/** Time that a voter has to apply what was committed when a check for a safe stop began, in ms. */
export const LAG_MS_MAX = 1_000
/** Time limit for the reports that accompany a change, in ms. */
const REPORT_TIMEOUT_MS = 5_000

/** A server that has just sent its report over `session`. */
interface Candidate {
  readonly session: AdminSession
  readonly report: NodeReport
}

/** Sends a request to one of the members at `addresses`. Returns its report, and those of the other members that respond. */
export async function surveyCluster(
  addresses: readonly string[],
  asked: AdminRequest,
  options: SurveyOptions,
): Promise<[NodeReport, MemberReports]> {
  const isChange = asked.ask !== 'report'
  const { session, report: first } = await selectMember(addresses, isChange, options)

  // A change is sent only once, over the connection of the report: the next one may reach another server.
  const report = await (isChange ? askInSession(session, asked) : Promise.resolve(first)).finally(
    session.close,
  )

  const others = isChange ? { ...options, timeoutMs: REPORT_TIMEOUT_MS } : options
  return [report, await collectReports(report, (address) => askServer(address, { ask: 'report' }, others))]
}

/**
 * Selects a member, and for a change one that can reach a leader. If there is none, it returns the best server that has
 * answered, whose report or refusal tells the operator why.
 */
async function selectMember(
  addresses: readonly string[],
  isChange: boolean,
  options: SurveyOptions,
): Promise<Candidate> {
  const servers = new ServerSelector(addresses, nodeUnrefTimers)
  const failures = new Map<string, unknown>()
  const passed: Candidate[] = []
  let selected: Candidate | undefined

  const attempt = async (address: string, attemptOptions: AttemptOptions): Promise<Candidate> => {
    // A later selection looks only for another server behind an address that has answered.
    if (failures.has(address)) throw failures.get(address)
    const candidate = await candidateAt(address, options, attemptOptions)
    if (isMember(candidate.report) && (!isChange || canChange(candidate.report))) return candidate
    passed.push(candidate)
    throw PASSED
  }
  const failed = (error: unknown, address: string): void => {
    if (error === PASSED) return
    if (!isFenbuError(error)) throw error
    failures.set(address, error)
  }

  try {
    for (let left = SELECTIONS_MAX; left > 0 && selected === undefined; left--)
      selected = await servers
        .select({ attempt, failed, close: ({ session }) => session.close() })
        .catch((error) => {
          if (error !== PASSED && !isFenbuError(error)) throw error
          return undefined
        })
    selected ??= passed.findLast(({ report }) => isMember(report)) ?? passed.at(-1)
    if (selected === undefined) throw failures.get(addresses[0]!)
    return selected
  } finally {
    for (const candidate of passed) if (candidate !== selected) candidate.session.close()
  }
}

/** The failure of an attempt whose server has answered, but is not suitable. */
const PASSED = new Error('the server is not a suitable member')

async function candidateAt(
  address: string,
  options: SurveyOptions,
  attempt: AttemptOptions,
): Promise<Candidate> {
  const session = await openPeerSession(address, { ...options, attempt })
  try {
    return { session, report: await askInSession(session, { ask: 'report' }) }
  } catch (error) {
    session.close()
    throw error
  }
}

function isMember({ nodeId, groups }: NodeReport): boolean {
  return groups.some((group) => membersOf(group).some(({ id }) => id === nodeId))
}

function canChange({ groups, diskHungMs }: NodeReport): boolean {
  return diskHungMs === undefined && groups.some(({ leader }) => leader !== undefined)
}
