/** States of an in-doubt participant. `preaborted` occurs only with quorums. */
export type InDoubtState = 'prepared' | 'precommitted' | 'preaborted'

/** A participant's answer to STATE-REQ. */
export interface StateReport {
  readonly state: InDoubtState
  readonly isRecovered: boolean
}

/** `precommit` and `preabort`: first move the prepared participants to that state. `wait`: ask again later. */
export type Step = 'commit' | 'abort' | 'precommit' | 'preabort' | 'wait'

/**
 * The termination protocol that participants run when the coordinator times out.
 *
 * - `time-out`: each decides alone, committing if precommitted and aborting otherwise, as most introductions describe.
 *   Participants disagree if the coordinator fails between two messages.
 * - `survivors`: the participants that answer decide together (Skeen 1981). Correct only if unresponsive nodes are
 *   really down; the sides of a network partition can disagree.
 * - `quorum`: only a majority decides (Skeen 1982). Always safe, but a minority blocks, and sometimes all participants
 *   do.
 */
export type Termination = 'time-out' | 'survivors' | 'quorum'

/** The backup coordinator's next step, given its own state and the states received. */
export function nextStep(
  termination: Termination,
  own: StateReport,
  others: readonly StateReport[],
  participants: number,
): Step {
  const reports = [own, ...others]
  if (termination === 'quorum') return byQuorum(reports, participants)
  // While it was down the others may have decided.
  return own.isRecovered && reports.length < participants ? 'wait' : bySurvivors(reports, participants)
}

/**
 * If any participant is precommitted, the coordinator may have committed; otherwise it cannot have. Restarted
 * participants count only once all are back, because their state may predate a decision.
 */
function bySurvivors(reports: readonly StateReport[], participants: number): Step {
  const counted =
    reports.length === participants ? reports : reports.filter(({ isRecovered }) => !isRecovered)
  if (counted.every(({ state }) => state === 'prepared')) return 'abort'
  return counted.every(({ state }) => state === 'precommitted') ? 'commit' : 'precommit'
}

/**
 * A participant goes from prepared to precommitted or to preaborted, and never from one of them to the other. So at most
 * one of the two can ever hold a majority, under any coordinator and any message loss.
 */
function byQuorum(reports: readonly StateReport[], participants: number): Step {
  const quorum = quorumOf(participants)
  const count = (state: InDoubtState): number => reports.filter((report) => report.state === state).length
  if (count('precommitted') >= quorum) return 'commit'
  if (count('preaborted') >= quorum) return 'abort'
  if (count('precommitted') > 0 && count('precommitted') + count('prepared') >= quorum) return 'precommit'
  return count('preaborted') + count('prepared') >= quorum ? 'preabort' : 'wait'
}

/** Size of a majority. */
export function quorumOf(participants: number): number {
  return Math.floor(participants / 2) + 1
}
