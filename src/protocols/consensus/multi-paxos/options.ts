import { booleanOption, wholeNumberOption } from '../../../platform/base/index.ts'
import { type LogOptions, resolveLogOptions } from '../common/log-options.ts'

/** Multi-Paxos settings, which must be the same on every member. */
export interface MultiPaxosOptions extends LogOptions {
  /**
   * The pipeline window, α in "Paxos Made Simple": the number of slots after the chosen prefix in which the leader may
   * propose. It bounds the holes that a new leader fills. Default 4,096. Further proposals wait and are batched.
   */
  readonly windowSlots?: number
  /**
   * Makes an acceptor ignore Prepare while its leader is alive. Default true. Without it, a node that rejoins after a
   * partition deposes the leader; disable it only for comparison.
   */
  readonly stickyLeader?: boolean
}

export const WINDOW_SLOTS_MAX = 65_536

const WHERE = 'MultiPaxos'

export function resolveMultiPaxosOptions(options: MultiPaxosOptions = {}): Required<MultiPaxosOptions> {
  return {
    ...resolveLogOptions(WHERE, options, ['windowSlots', 'stickyLeader']),
    windowSlots: wholeNumberOption(WHERE, 'windowSlots', options.windowSlots, 4_096, 1, WINDOW_SLOTS_MAX),
    stickyLeader: booleanOption(WHERE, 'stickyLeader', options.stickyLeader, true),
  }
}
