import type { Raft, RaftMessage } from '../../../../src/protocols/consensus/raft/index.ts'
import type { LiveNode } from '../../../simulator/index.ts'
import { readHardState } from '../../raft/disk-view.ts'
import type { LogNode } from '../../replicated-log/log-node.ts'
import type { LogTypes } from '../../replicated-log/log-types.ts'
import { nodeNumber } from '../../replicated-log/node-ids.ts'
import { type LogView, logView } from '../log/log-view.ts'

/** The displayed state of a Raft node. A node that is down shows the term and vote on its disk. */
export interface RaftNodeView extends LogView {
  readonly votedFor: number | undefined
  /** The nodes whose votes a candidate has received. */
  readonly votes: readonly number[]
  /** The election timer, which expires at the first tick after `expiresMs` of simulated time. */
  readonly timer: { readonly timeoutMs: number; readonly expiresMs: number } | undefined
  /** On a leader, the number of nodes that it knows to store each entry of its log. */
  readonly replicas: readonly number[]
  /** The core's reason for ignoring its last input. */
  readonly dropReason: string | undefined
}

export function raftView(live: LiveNode<LogTypes<RaftMessage>>): RaftNodeView {
  const view = logView(live)
  const node = live.core as LogNode<RaftMessage, Raft> | undefined
  const { term = 0, votedFor } =
    node?.log.view ?? (live.disk.hardState && readHardState(live.disk.hardState)) ?? {}
  const { votes = [], timer, matchIndexes = [] } = node?.log.roleView ?? {}
  return {
    ...view,
    epoch: term,
    votedFor: votedFor === undefined ? undefined : nodeNumber(votedFor),
    votes: votes.map(nodeNumber),
    timer: timer && { timeoutMs: timer.timeoutMs, expiresMs: timer.expiresMs - live.clockOriginMs },
    replicas: view.entries.map(({ index }) => matchIndexes.filter((match) => match >= index).length),
    dropReason: node?.dropReason,
  }
}

/** True if a node has changed its role or restarted its timer. */
export function hasRoleChanged(before: RaftNodeView, after: RaftNodeView): boolean {
  const movedMs = Math.abs((before.timer?.expiresMs ?? -1) - (after.timer?.expiresMs ?? -1))
  return before.role !== after.role || movedMs > ROUNDING_MS
}

const ROUNDING_MS = 0.001
