import { expect, test } from 'vitest'
import {
  type Member,
  NO_MEMBERS,
  NOTHING_RECOVERED,
  type NodeId,
} from '../../../../src/protocols/consensus/index.ts'
import { Raft, type RaftSetup } from '../../../../src/protocols/consensus/raft/index.ts'

const setup: RaftSetup = { id: 'n1' as NodeId, incarnation: 1 }
const member: Member = { id: 'n1' as NodeId, address: '' }

test.each([
  ['an id that is empty', { id: '' as NodeId }, 'id is ""'],
  ['a incarnation that is no whole number', { incarnation: 0.5 }, 'incarnation is 0.5'],
  ['members named twice', { firstMembers: { ...NO_MEMBERS, voters: [member, member] } }, 'unique member ids'],
  [
    'too few heartbeats in a time-out',
    { options: { electionTimeoutMs: 100, heartbeatMs: 50 } },
    '4 times heartbeatMs',
  ],
  ['a misspelled option', { options: { heartBeatMs: 50 } as object }, 'heartBeatMs'],
])('a node does not start with %s', (_what, wrong, message) => {
  expect(() => new Raft({ ...setup, ...wrong }, NOTHING_RECOVERED)).toThrow(message)
})

test.each([
  ['of another version', new Uint8Array([9, 0])],
  ['that is cut off', new Uint8Array([1, 0, 0])],
])('a node does not start with a hard state %s: it may have voted', (_what, hardState) => {
  expect(() => new Raft(setup, { ...NOTHING_RECOVERED, hardState })).toThrow(
    expect.objectContaining({ code: 'CONSENSUS_STATE_UNREADABLE' }),
  )
})
