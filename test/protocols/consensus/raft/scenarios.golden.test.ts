import { expect, test } from 'vitest'
import type { LogWrite } from '../../../../src/protocols/consensus/index.ts'
import { decodeHardState, type RaftMessage } from '../../../../src/protocols/consensus/raft/index.ts'
import { describeTraces } from '../golden-traces.ts'
import { runScenario } from '../scenario.ts'
import { shownEntry, shownPosition } from '../shown.ts'

const raft = { name: 'raft', shownMessage, shownState }

describeTraces('Raft', import.meta.dirname, raft)

// This scenario has no trace file, because its entry has more than 64 KiB.
test('a probe leaves out a large entry, which is sent once after the next heartbeat', () => {
  const large = 'x'.repeat(70_000)
  const commands = [
    'group n1 n2 n3',
    'leader n1',
    'break n1 n2',
    `propose n1 ${large}`,
    'deliver',
    'tick n1 60',
    'deliver',
    '----',
  ]
  const sent = runScenario(commands.join('\n'), raft)
    .split('\n')
    .filter((line) => line.startsWith('n1 -> n2 AppendEntries'))
  const hasEntry = sent.map((line) => line.includes(large))
  expect([hasEntry[0], hasEntry.filter(Boolean).length]).toEqual([false, 1])
})

function shownState({ hardState }: LogWrite): string[] {
  const state = hardState && decodeHardState(hardState)
  return [
    ...(state ? [`term ${state.term}${state.votedFor ? ` vote ${state.votedFor}` : ''}`] : []),
    ...(state && state.committed.index > 0 ? [`members of ${state.committed.index}`] : []),
  ]
}

function shownMessage(message: RaftMessage): string {
  const parts = [`${message.type} t${message.term}`]
  switch (message.type) {
    case 'PreVote':
    case 'RequestVote':
      parts.push(`last ${shownPosition(message.lastLogIndex, message.lastLogTerm)}`)
      break
    case 'AppendEntries':
      parts.push(
        `after ${shownPosition(message.prevLogIndex, message.prevLogTerm)}`,
        ...message.entries.map(shownEntry),
      )
      parts.push(`commit ${message.leaderCommit}`)
      break
    case 'AppendEntriesAck':
      parts.push(`to ${message.matchIndex}`)
      break
    case 'AppendEntriesReject':
      parts.push(`after ${message.prevLogIndex}, try ${shownPosition(message.hintIndex, message.hintTerm)}`)
      break
    case 'ReadIndex':
      parts.push(`batch ${message.incarnation}/${message.batch}`)
      break
    case 'ReadIndexResponse':
      parts.push(`batch ${message.incarnation}/${message.batch} from ${message.readIndex}`)
      break
    default:
  }
  return parts.join(' ')
}
