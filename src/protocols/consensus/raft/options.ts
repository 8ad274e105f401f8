import { booleanOption } from '../../../platform/base/index.ts'
import { type LogOptions, resolveLogOptions } from '../common/log-options.ts'

/** Raft settings, which must be the same on every member. */
export interface RaftOptions extends LogOptions {
  /**
   * Enables PreVote and leader stickiness. Default true. Without them, a node that rejoins after a partition deposes
   * the leader; disable them only for comparison.
   */
  readonly preVote?: boolean
}

export type ResolvedRaftOptions = Required<RaftOptions>

const WHERE = 'Raft'

export function resolveRaftOptions(options: RaftOptions = {}): ResolvedRaftOptions {
  return {
    ...resolveLogOptions(WHERE, options, ['preVote']),
    preVote: booleanOption(WHERE, 'preVote', options.preVote, true),
  }
}
