import type { Member, Members, NodeId } from '../../members.ts'
import { MEMBER_TEXT_BYTES_MAX, MEMBERS_MAX } from '../../members-codec.ts'

/** The requested configuration. */
export type MembersTarget = Pick<Members, 'voters' | 'learners'>

/**
 * The next configuration between `current` and `target`; each is committed before the next is appended. New voters join
 * as learners (Raft thesis §4.2.1), then come joint consensus and the new configuration (§4.3). Returns `arrived` if
 * nothing is left to do, and `wait` while a new member is catching up.
 */
export function nextMembers(
  current: Members,
  target: MembersTarget,
  isCaughtUp: (id: NodeId) => boolean,
): Members | 'wait' | 'arrived' {
  const { voters, outgoing, learners } = current
  // The joint configuration contains the whole target, so any later leader can finish the change.
  if (outgoing.length > 0) return { voters, outgoing: [], learners }
  if (hasSameIds(voters, target.voters))
    return isSame(voters, target.voters) && isSame(learners, target.learners)
      ? 'arrived'
      : { voters: target.voters, outgoing: [], learners: target.learners }
  const added = target.voters.filter((voter) => !has(voters, voter.id))
  const unknown = added.filter((voter) => !has(learners, voter.id))
  if (unknown.length > 0) return { voters, outgoing: [], learners: [...learners, ...unknown] }
  if (!added.every(({ id }) => isCaughtUp(id))) return 'wait'
  return { voters: target.voters, outgoing: voters, learners: target.learners }
}

/** The rule that the configuration violates, worded to follow "a group needs"; undefined if it is valid. */
export function violatedRule({ voters, learners }: MembersTarget): string | undefined {
  const all = [...voters, ...learners]
  if (voters.length === 0) return 'at least one voter'
  if (voters.length > MEMBERS_MAX || learners.length > MEMBERS_MAX)
    return `at most ${MEMBERS_MAX} voters and ${MEMBERS_MAX} learners`
  if (new Set(all.map(({ id }) => id)).size < all.length) return 'unique member ids'
  if (all.some(({ id, address }) => id === '' || isLong(id) || isLong(address)))
    return `member ids of 1 to ${MEMBER_TEXT_BYTES_MAX} bytes and addresses of at most ${MEMBER_TEXT_BYTES_MAX} bytes`
  return undefined
}

function isLong(text: string): boolean {
  return new TextEncoder().encode(text).length > MEMBER_TEXT_BYTES_MAX
}

function has(members: readonly Member[], id: NodeId): boolean {
  return members.some((member) => member.id === id)
}

function hasSameIds(left: readonly Member[], right: readonly Member[]): boolean {
  return left.length === right.length && left.every(({ id }) => has(right, id))
}

function isSame(left: readonly Member[], right: readonly Member[]): boolean {
  return (
    left.length === right.length &&
    left.every((member) => right.some(({ id, address }) => id === member.id && address === member.address))
  )
}
