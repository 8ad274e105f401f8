import type { EntryLog } from '../common/entry-log.ts'
import type { NodeId } from '../members.ts'
import type { Configuration } from './membership/configuration.ts'
import type { NodeState } from './node-state.ts'

/** The state of a node that the invariant checker may read. */
export interface RaftView extends Pick<NodeState, 'id' | 'term' | 'votedFor' | 'leader' | 'commitIndex'> {
  readonly log: Pick<EntryLog, 'baseIndex' | 'lastIndex' | 'epochAt'>
  readonly configuration: Pick<Configuration, 'latest' | 'committed'>
}

/** The volatile state of a node's role, for display. */
export interface RoleView {
  /** The nodes that have voted for this candidate in its term. */
  readonly votes: readonly NodeId[]
  /** The election timer, on the monotonic clock. Undefined on a leader, and before the first input. */
  readonly timer: { readonly timeoutMs: number; readonly expiresMs: number } | undefined
  /** On a leader, the match index of each voter, including its own. */
  readonly matchIndexes: readonly number[]
}

/** The durable state of a node, read from its disk. */
export interface DurableView {
  readonly term: number
  readonly votedFor: NodeId | undefined
  readonly lastIndex: number
  /** Whether this entry is in the log or in a snapshot. */
  has(index: number, epoch: number): boolean
}
