import type { Message } from '../../../../src/protocols/consensus/index.ts'
import {
  decodeVoteRun,
  epochOf,
  type MultiPaxosMessage,
} from '../../../../src/protocols/consensus/multi-paxos/index.ts'
import type { LiveNode } from '../../../simulator/index.ts'
import type { MultiPaxosSettings } from '../../multi-paxos/multi-paxos-cluster.ts'
import { multiPaxosModel } from '../../multi-paxos/multi-paxos-model.ts'
import type { LogTypes } from '../../replicated-log/log-types.ts'
import type { LogProtocol } from './log-scenes.ts'
import { type EntryView, entriesText, type LogView, logView, textOf } from './log-view.ts'

/** Production defaults, but without snapshots, so that the whole log stays visible. */
const SETTINGS: MultiPaxosSettings = { nodes: 3, snapshotAfter: 1_000, transfers: 0, bursts: 0, options: {} }

export const MULTI_PAXOS: LogProtocol<MultiPaxosMessage> = {
  model: multiPaxosModel,
  nodes: SETTINGS.nodes,
  settings: SETTINGS,
  view: slotsView,
  periodic: [],
  label(message) {
    switch (message.type) {
      case 'Heartbeat':
      case 'HeartbeatAck':
        return undefined
      case 'Prepare':
      case 'Nack':
      case 'Accepted':
        return `${message.type}(${message.ballot})`
      case 'Promise': {
        const votes = entriesText(message.votes.map(({ value }) => value))
        return `Promise(${message.ballot}${votes && `, ${votes}`})`
      }
      case 'Accept':
        return `Accept(${message.ballot}, ${entriesText(message.values)})`
      case 'Chosen':
        return `Chosen(${entriesText(message.entries)})`
      default:
        return message.type
    }
  },
}

/** The log holds only chosen slots, and the journal the accepted ones. Ballots take the place of epochs. */
function slotsView(node: LiveNode<LogTypes<Message>>): LogView {
  const view = logView(node)
  const ballotOf = (epoch: number): number => Math.floor(epoch / epochOf(1))
  const pending = node.pendingWrites.flatMap(
    (unit) => (unit.type === 'write' && unit.write.journal?.records) || [],
  )
  const slots = new Map<number, EntryView>()
  for (const [place, record] of [...node.disk.journal, ...pending].entries()) {
    const { ballot, values } = decodeVoteRun(record)
    const isDurable = place < node.disk.journal.length
    for (const value of values)
      slots.set(value.index, { index: value.index, epoch: ballot, text: textOf(value), isDurable })
  }
  for (const entry of view.entries) slots.set(entry.index, { ...entry, epoch: ballotOf(entry.epoch) })
  return {
    ...view,
    epoch: ballotOf(view.epoch),
    entries: [...slots.values()].sort((a, b) => a.index - b.index),
  }
}
