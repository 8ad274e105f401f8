import type { ZabMessage } from '../../../../src/consensus/zab/index.ts'
import type { FixedGroupSettings } from '../../replicated-log/fixed-group-model.ts'
import { nodeId } from '../../replicated-log/node-ids.ts'
import { zabModel } from '../../zab/zab-model.ts'
import type { LogProtocol } from './log-scenes.ts'
import { entriesText, logView } from './log-view.ts'

/** Production defaults, but without snapshots, so that the whole log stays visible. */
const SETTINGS: FixedGroupSettings = { nodes: 3, snapshotAfter: 1_000, transfers: 0, bursts: 0, options: {} }

export const ZAB: LogProtocol<ZabMessage> = {
  model: zabModel,
  nodes: SETTINGS.nodes,
  settings: SETTINGS,
  view: logView,
  periodic: ['ACK'],
  label(message) {
    switch (message.type) {
      case 'PING':
      case 'PONG':
        return undefined
      case 'NOTIFICATION':
        return `NOTIFICATION(${nodeId(message.leader)})`
      case 'NEWEPOCH':
      case 'NEWLEADER':
        return `${message.type}(${message.epoch})`
      case 'PROPOSE': {
        const { epoch, index } = message.entries[0]!
        return `PROPOSE(${epoch}:${index}, ${entriesText(message.entries)})`
      }
      case 'ACK':
        return `ACK(${message.index})`
      case 'COMMIT':
        return `COMMIT(${message.commitIndex})`
      default:
        return message.type
    }
  },
}
