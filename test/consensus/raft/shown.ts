import { decodeMembers, type Entry, type LogWrite, type Members } from '../../../src/consensus/index.ts'
import { decodeHardState, type RaftMessage } from '../../../src/consensus/raft/index.ts'

/** `4@2` is entry 4 of epoch 2. */
function shownPosition(index: number, epoch: number): string {
  return `${index}@${epoch}`
}

/** `4@2=x`, `5@2 members n1 n2`, `6@3 empty`. */
export function shownEntry({ type, index, epoch, data }: Entry): string {
  const position = shownPosition(index, epoch)
  if (type === 'data') return `${position}=${new TextDecoder().decode(data)}`
  return type === 'empty' ? `${position}=-` : `${position}=(${shownMembers(decodeMembers(data))})`
}

/** `n1 n2 n3`, `n1 n2 n3, out n1, learn n4`. */
export function shownMembers({ voters, outgoing, learners }: Members): string {
  const ids = (list: Members['voters']): string => list.map(({ id }) => id).join(' ')
  return [
    ids(voters) || 'nobody',
    ...(outgoing.length > 0 ? [`out ${ids(outgoing)}`] : []),
    ...(learners.length > 0 ? [`learn ${ids(learners)}`] : []),
  ].join(', ')
}

export function shownWrite({ hardState, truncateAfter, entries }: LogWrite): string {
  const state = hardState && decodeHardState(hardState)
  const parts = [
    ...(state ? [`term ${state.term}${state.votedFor ? ` vote ${state.votedFor}` : ''}`] : []),
    ...(state && state.committed.index > 0 ? [`members of ${state.committed.index}`] : []),
    ...(truncateAfter !== undefined ? [`cut after ${truncateAfter}`] : []),
    ...entries.map(shownEntry),
  ]
  return `writes ${parts.join(', ')}`
}

export function shownMessage(message: RaftMessage): string {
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
