import { checkKnownOptions, wholeNumberOption } from '../../platform/base/index.ts'

/** Timeouts and limits of a coordinator. */
export interface CoordinatorOptions {
  /**
   * Maximum time from begin to the commit request, in ms. Default 60,000. An abandoned transaction holds its locks for
   * this long.
   */
  readonly openTimeoutMs?: number
  /** Time limit for the votes, in ms. Default 5,000. If it is too small, busy participants cause aborts. */
  readonly voteTimeoutMs?: number
  /** Delay before the first retransmission, in ms; it doubles each time. Default 500. */
  readonly repeatMs?: number
  /**
   * Maximum transactions in progress, including committed ones that lack an ACK. Default 10,000; further ones are
   * rejected.
   */
  readonly transactionsMax?: number
}

/** Timeouts and limits of a participant. */
export interface ParticipantOptions {
  /**
   * Time that a prepared participant waits for the decision before it inquires, in ms; it doubles each time. Default
   * 2,000.
   */
  readonly doubtMs?: number
  /** Maximum transactions in progress. Default 10,000; the participant votes no on further ones. */
  readonly transactionsMax?: number
}

const COORDINATOR_DEFAULTS: Required<CoordinatorOptions> = {
  openTimeoutMs: 60_000,
  voteTimeoutMs: 5_000,
  repeatMs: 500,
  transactionsMax: 10_000,
}

const PARTICIPANT_DEFAULTS: Required<ParticipantOptions> = {
  doubtMs: 2_000,
  transactionsMax: 10_000,
}

export function resolveCoordinatorOptions(options: CoordinatorOptions = {}): Required<CoordinatorOptions> {
  return resolve('coordinator', options, COORDINATOR_DEFAULTS)
}

export function resolveParticipantOptions(options: ParticipantOptions = {}): Required<ParticipantOptions> {
  return resolve('participant', options, PARTICIPANT_DEFAULTS)
}

/** Every option is a positive integer. */
function resolve<Options extends Record<keyof Options, number>>(
  where: string,
  options: Partial<Options>,
  defaults: Options,
): Options {
  const names = Object.keys(defaults) as (keyof Options & string)[]
  checkKnownOptions(where, options, names)
  const values = names.map((name) => [name, wholeNumberOption(where, name, options[name], defaults[name], 1)])
  return Object.fromEntries(values) as Options
}
