import {
  type AdminRequest,
  askServer,
  collectReports,
  type MemberReports,
  type NodeReport,
  type PeerCredentials,
} from '../../cluster/peers/index.ts'

export interface SurveyOptions {
  readonly credentials: PeerCredentials
  readonly timeoutMs: number
}

/** Time that a voter has to apply what was committed when a check for a safe stop began, in ms. */
export const LAG_MS_MAX = 1_000
/** Time limit for the reports that accompany a change, in ms. */
const REPORT_TIMEOUT_MS = 5_000

/** Sends a request to one of the members at `addresses`. Returns its report, and those of the other members that respond. */
export async function surveyCluster(
  addresses: readonly string[],
  asked: AdminRequest,
  { credentials, timeoutMs }: SurveyOptions,
): Promise<[NodeReport, MemberReports]> {
  const others = { credentials, timeoutMs: asked.ask === 'report' ? timeoutMs : REPORT_TIMEOUT_MS }
  const reportOf = (address: string): Promise<NodeReport> => askServer(address, { ask: 'report' }, others)
  // A change is sent only once, to a member that has just responded.
  const server =
    addresses.length === 1
      ? addresses[0]!
      : await firstOf(addresses.map((address) => reportOf(address).then(() => address)))
  const report = await askServer(server, asked, { credentials, timeoutMs })
  return [report, await collectReports(report, reportOf)]
}

/** The first result, or else the error of the first attempt. */
export function firstOf<Result>(attempts: readonly Promise<Result>[]): Promise<Result> {
  return Promise.any(attempts).catch(({ errors }: AggregateError) => Promise.reject(errors[0]))
}
