import type { LogWrite } from '../../../../src/protocols/consensus/index.ts'
import { decodeZabEpochs, type ZabMessage } from '../../../../src/protocols/consensus/zab/index.ts'
import { describeTraces } from '../golden-traces.ts'
import { shownEntry, shownPosition } from '../shown.ts'

describeTraces('ZAB', import.meta.dirname, { name: 'zab', shownMessage, shownState })

function shownState({ hardState }: LogWrite): string[] {
  const { acceptedEpoch, currentEpoch } = decodeZabEpochs(hardState)
  return hardState ? [`accepted ${acceptedEpoch} current ${currentEpoch}`] : []
}

function shownMessage(message: ZabMessage): string {
  if (message.type === 'CEPOCH') return `CEPOCH accepted ${message.acceptedEpoch}`
  if (message.type === 'NOTIFICATION') {
    const { state, round, leader, currentEpoch, lastZxid } = message
    return `NOTIFICATION ${state} round ${round} for n${leader + 1} (current ${currentEpoch}, ${shownZxid(lastZxid)})`
  }
  return [message.type, `e${message.epoch}`, ...detailsOf(message)].join(' ')
}

function detailsOf(message: ZabMessage): string[] {
  if (message.type === 'ACKEPOCH')
    return [
      `${message.isNew ? 'new' : 'known'}, current ${message.currentEpoch}, has`,
      ...message.history.map(shownZxid),
    ]
  return [
    ...('zxid' in message ? [`after ${shownZxid(message.zxid)}`] : []),
    ...('index' in message ? [`to ${message.index}`] : []),
    ...('entries' in message ? message.entries.map(shownEntry) : []),
    ...('commitIndex' in message ? [`commit ${message.commitIndex}`] : []),
    ...('readIndex' in message ? [`from ${message.readIndex}`] : []),
  ]
}

function shownZxid({ index, epoch }): string {
  return shownPosition(index, epoch)
}
