import type { RaftMessage } from '../../../../src/protocols/consensus/raft/index.ts'
import { raftModel } from '../../raft/raft-model.ts'
import type { RaftSettings } from '../../raft/raft-settings.ts'
import { explainRaft } from '../raft/raft-remarks.ts'
import { raftView } from '../raft/raft-view.ts'
import type { LogProtocol } from './log-scenes.ts'
import { entriesText } from './log-view.ts'

/** Production defaults, but without snapshots, so that the whole log stays visible. */
const SETTINGS: RaftSettings = { nodes: 3, founders: 3, snapshotAfter: 1_000, unrest: 0, options: {} }

export const RAFT: LogProtocol<RaftMessage> = {
  model: raftModel,
  nodes: SETTINGS.nodes,
  settings: SETTINGS,
  view: raftView,
  explain: explainRaft,
  periodic: ['AppendEntries', 'AppendEntriesAck', 'RequestVote'],
  label: raftLabel,
}

/** Raft with the elections of its paper, which has no PreVote. */
export function paperRaft(nodes: number, options: RaftSettings['options'] = {}): LogProtocol<RaftMessage> {
  const settings: RaftSettings = {
    ...SETTINGS,
    nodes,
    founders: nodes,
    options: { ...options, preVote: false },
  }
  return { ...RAFT, nodes, settings }
}

export function raftLabel(message: RaftMessage): string | undefined {
  switch (message.type) {
    case 'HeartbeatAck':
      return undefined
    case 'AppendEntries':
      return message.entries.length > 0 ? `AppendEntries(${entriesText(message.entries)})` : undefined
    case 'AppendEntriesAck':
      return `AppendEntriesAck(${message.matchIndex})`
    case 'RequestVote':
      return `RequestVote(${message.term})`
    default:
      return message.type
  }
}
