import { checkKnownOptions, wholeNumberOption } from '../../../platform/base/index.ts'

/** Timeouts of a proposer. */
export interface PaxosOptions {
  /**
   * Time that a proposer waits for a majority before it retries, in ms. Default 200. If it is too small, a proposer
   * preempts its own ballots.
   */
  readonly attemptMs?: number
  /**
   * Maximum backoff after the first rejection, in ms; it doubles with each further one. Default 100. With 0, two
   * dueling proposers can livelock.
   */
  readonly backOffMs?: number
}

const PAXOS_DEFAULTS: Required<PaxosOptions> = { attemptMs: 200, backOffMs: 100 }

export function resolvePaxosOptions(options: PaxosOptions = {}): Required<PaxosOptions> {
  const where = 'Paxos'
  checkKnownOptions(where, options, Object.keys(PAXOS_DEFAULTS))
  return {
    attemptMs: wholeNumberOption(where, 'attemptMs', options.attemptMs, PAXOS_DEFAULTS.attemptMs, 1),
    backOffMs: wholeNumberOption(where, 'backOffMs', options.backOffMs, PAXOS_DEFAULTS.backOffMs, 0),
  }
}
