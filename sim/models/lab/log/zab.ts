import type { Message } from '../../../../src/protocols/consensus/index.ts'
import type { ZabMessage } from '../../../../src/protocols/consensus/zab/index.ts'
import type { LiveNode } from '../../../simulator/index.ts'
import type { FixedGroupSettings } from '../../replicated-log/fixed-group-model.ts'
import type { LogTypes } from '../../replicated-log/log-types.ts'
import { nodeId } from '../../replicated-log/node-ids.ts'
import { zabModel } from '../../zab/zab-model.ts'
import type { LogProtocol } from './log-scenes.ts'
import { entriesText, explainTruncation, type LogView, logView } from './log-view.ts'

/** Production defaults, but without snapshots, so that the whole log stays visible. */
const SETTINGS: FixedGroupSettings = { nodes: 3, snapshotAfter: 1_000, transfers: 0, bursts: 0, options: {} }

export const ZAB: LogProtocol<ZabMessage> = {
  model: zabModel,
  nodes: SETTINGS.nodes,
  settings: SETTINGS,
  view: zabView,
  explain: explainTruncation,
  periodic: ['ACK'],
  label(message, sender) {
    const zxidAt = (index: number): string => sender.entries[index - 1]?.zxid ?? '0:0'
    switch (message.type) {
      case 'PING':
      case 'PONG':
        return undefined
      case 'NOTIFICATION':
        return `NOTIFICATION(${nodeId(message.leader)})`
      case 'NEWEPOCH':
      case 'NEWLEADER':
        return `${message.type}(${message.epoch})`
      case 'DIFF':
      case 'TRUNC':
        return `${message.type}(${zxidAt(message.zxid.index)})`
      case 'PROPOSE':
        return `PROPOSE(${zxidAt(message.entries[0]!.index)}, ${entriesText(message.entries)})`
      case 'ACK':
        return `ACK(${zxidAt(message.index)})`
      case 'COMMIT':
        return `COMMIT(${zxidAt(message.commitIndex)})`
      default:
        return message.type
    }
  },
}

/**
 * The log with ZooKeeper's zxids, whose counter restarts in each epoch; the core uses the log index instead. The
 * leader's no-op takes counter 0, which ZooKeeper gives to NEWLEADER, so the first write of an epoch has counter 1.
 */
export function zabView(node: LiveNode<LogTypes<Message>>): LogView {
  const view = logView(node)
  const entries = view.entries.map((entry) => {
    const first = view.entries.find(({ epoch }) => epoch === entry.epoch)!
    return { ...entry, zxid: `${entry.epoch}:${entry.index - first.index}` }
  })
  return { ...view, entries }
}
