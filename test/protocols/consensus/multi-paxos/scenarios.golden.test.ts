import type { LogWrite } from '../../../../src/protocols/consensus/index.ts'
import {
  decodeBallots,
  decodeVoteRun,
  type MultiPaxosMessage,
} from '../../../../src/protocols/consensus/multi-paxos/index.ts'
import { describeTraces } from '../golden-traces.ts'
import { shownEntry } from '../shown.ts'

describeTraces('Multi-Paxos', import.meta.dirname, { name: 'paxos', shownMessage, shownState })

function shownState({ hardState, journal }: LogWrite): string[] {
  const { promised, lastTried } = decodeBallots(hardState)
  const runs = journal?.records.map(decodeVoteRun) ?? []
  return [
    ...(hardState ? [`promised ${promised} tried ${lastTried}`] : []),
    ...runs.map(({ ballot, values }) => `votes b${ballot} ${values.map(shownEntry).join(' ')}`),
    ...(journal?.truncateUpTo === undefined ? [] : [`journal discarded to ${journal.truncateUpTo}`]),
  ]
}

function shownMessage(message: MultiPaxosMessage): string {
  return [
    message.type,
    ...('ballot' in message ? [`b${message.ballot}`] : []),
    ...('fromSlot' in message ? [`from ${message.fromSlot}`] : []),
    ...('toSlot' in message ? [`to ${message.toSlot}`] : []),
    ...('votes' in message
      ? message.votes.map(({ ballot, value }) => `b${ballot}:${shownEntry(value)}`)
      : []),
    ...('nextSlot' in message && message.nextSlot > 0 ? [`more from ${message.nextSlot}`] : []),
    ...('values' in message ? message.values.map(shownEntry) : []),
    ...('entries' in message ? message.entries.map(shownEntry) : []),
    ...('chosenIndex' in message ? [`chosen ${message.chosenIndex}`] : []),
    ...('readIndex' in message ? [`from ${message.readIndex}`] : []),
  ].join(' ')
}
