import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import type { Member, Members, NodeId } from '../../../../src/protocols/consensus/index.ts'
import { votingGroups } from '../../../../src/protocols/consensus/raft/membership/configuration.ts'
import {
  nextMembers,
  violatedRule,
} from '../../../../src/protocols/consensus/raft/membership/members-change.ts'

const member = (id: string): Member => ({ id: id as NodeId, address: `${id}:1` })
const some = (min: number) => fc.subarray(['n1', 'n2', 'n3', 'n4', 'n5'], { minLength: min })
const groups = fc.tuple(some(1), some(0)).map(([voters, others]) => ({
  voters: voters.map(member),
  learners: others.filter((id) => !voters.includes(id)).map(member),
}))

const ids = (list: readonly Member[]): string => `${list.map(({ id }) => id).sort()}`

describe('a membership change', () => {
  test('reaches its target, and consecutive configurations share a group of voters, so that majorities intersect', () => {
    fc.assert(
      fc.property(groups, groups, (from, to) => {
        let members: Members = { ...from, outgoing: [] }
        for (let steps = 0; ; steps++) {
          expect(steps).toBeLessThanOrEqual(3)
          const next = nextMembers(members, to, () => true)
          if (typeof next === 'string') {
            expect(next).toBe('arrived')
            break
          }
          const before = votingGroups(members).map(ids)
          expect(votingGroups(next).some((group) => before.includes(ids(group)))).toBe(true)
          members = next
        }
        expect(members).toEqual({ ...to, outgoing: [] })
      }),
    )
  })

  test('makes no member a voter before it has caught up', () => {
    fc.assert(
      fc.property(groups, groups, some(0), (from, to, slow) => {
        let members: Members = { ...from, outgoing: [] }
        for (;;) {
          const next = nextMembers(members, to, (id) => !slow.includes(id))
          if (typeof next === 'string') break
          const added = next.voters.filter(({ id }) => !members.voters.some((voter) => voter.id === id))
          expect(added.filter(({ id }) => slow.includes(id))).toEqual([])
          members = next
        }
      }),
    )
  })
})

test.each([
  ['no voter', { voters: [], learners: [member('n1')] }, 'at least one voter'],
  ['a voter that learns too', { voters: [member('n1')], learners: [member('n1')] }, 'unique member ids'],
  ['too many', { voters: Array.from({ length: 65 }, (_, i) => member(`${i}`)), learners: [] }, 'at most 64'],
  ['an id that does not fit', { voters: [member('n'.repeat(300))], learners: [] }, 'ids of 1 to 255 bytes'],
])('members are refused with %s', (_what, members, rule) => {
  expect(violatedRule(members)).toContain(rule)
})
