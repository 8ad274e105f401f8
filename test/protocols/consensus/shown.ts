import { decodeMembers, type Entry, type Members } from '../../../src/protocols/consensus/index.ts'

/** `4@2` is entry 4 of epoch 2. */
export function shownPosition(index: number, epoch: number): string {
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
